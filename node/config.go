package node

import (
	"github.com/coffer-network/coffer/node/internal/config"
	"github.com/coffer-network/coffer/node/internal/policy"
	"github.com/coffer-network/coffer/node/internal/tomlfile"
)

// Package node/internal/config defines these types. docs/reference/config.md describes their settings.
type (
	Config       = config.Config       // the contents of node.toml
	ChainConfig  = config.ChainConfig  // one endpoint of a chain
	Limit        = policy.Limit        // the most that the node signs of an asset
	DiskLimits   = config.DiskLimits   // when the node rejects requests to protect its disk
	BackupTo     = config.BackupTo     // where the node writes automatic backups
	StrikeConfig = config.StrikeConfig // a log entry that the operators have agreed to skip
	Duration     = config.Duration     // a time.Duration that is written like "5s"
	Traitor      = config.Traitor      // the behavior of a Byzantine node in the chaos test

	Reached     = config.Reached     // whether an endpoint responds, from Config.Reach
	Diagnosis   = config.Diagnosis   // the checks of one endpoint, from Config.Diagnose
	CheckResult = config.CheckResult // one check of a Diagnosis
	Reloaded    = config.Reloaded    // the result of Reload
)

// LoadConfig reads node.toml in dir.
func LoadConfig(dir string) (Config, error) { return config.Load(dir) }

// InitSettings writes a commented node.toml into dir, readable only by its owner. It keeps an existing
// file, and then returns false.
func InitSettings(dir string) (made bool, err error) { return config.Init(dir) }

// SetListen changes the multiaddr of the peer port in dir's node.toml, and keeps the rest of the file.
func SetListen(dir, listen string) error { return config.SetAddresses(dir, listen, nil) }

// ReadTOML decodes a file that an operator edited, however their editor saved it. A key that into
// does not have is an error. Errors name the line and the key, but never a value. If edit is not
// nil, it may rewrite the text before it is decoded.
func ReadTOML(path string, into any, edit func([]byte) ([]byte, error)) error {
	return tomlfile.Read(path, into, edit)
}
