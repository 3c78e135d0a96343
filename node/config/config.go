package config

import (
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/coffer-network/coffer/consensus"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/alert"
	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/history"
	"github.com/coffer-network/coffer/node/home"
	"github.com/coffer-network/coffer/node/internal/adapters"
	"github.com/coffer-network/coffer/node/loopback"
	"github.com/coffer-network/coffer/node/policy"
	"github.com/coffer-network/coffer/node/secret"
	"github.com/coffer-network/coffer/node/tomlfile"
	"github.com/coffer-network/coffer/node/venues"
	"github.com/coffer-network/coffer/web"
	"github.com/pelletier/go-toml/v2"
)

// Config contains the settings of node.toml, which may differ from node to node. Settings that must be equal on all
// nodes are in the genesis. Unknown keys in the file are errors.
type Config struct {
	Dir      string `toml:"-"`              // data directory: node.toml, genesis.cbor, identity, keystore, raft
	Name     string `toml:"name,omitempty"` // only for a node that is not in the genesis
	Listen   string `toml:"listen"`         // multiaddr of the peer port
	API      string `toml:"api"`            // host:port of the public HTTP listener
	Operator string `toml:"operator"`       // loopback host:port of the operator listener; empty disables it

	// OperatorHosts are additional names under which local clients reach the operator listener, such as
	// host.docker.internal. MetricsToken is the path of a file with a token that grants access to /metrics only.
	// The file's group may read it, so that a scraper can.
	OperatorHosts []string `toml:"operator_hosts,omitempty"`
	MetricsToken  string   `toml:"metrics_token_file,omitempty"`

	// Proxies are the addresses or networks of reverse proxies in front of the API. Their clients are identified by
	// X-Forwarded-For and limited individually.
	Proxies []string `toml:"proxies,omitempty"`

	// APIs are the public URLs of the cluster's nodes. The web app fails over to them if this node is unreachable.
	APIs []string `toml:"apis,omitempty"`
	// Notifier is the base URL of a hosted notifier, which the web app offers to borrowers.
	Notifier string `toml:"notifier,omitempty"`

	Chains []ChainConfig `toml:"chain"`
	Venues []string      `toml:"venues"` // public price venues, from venues.Names
	Prices []string      `toml:"prices"` // URLs of additional price servers; {asset} is replaced with the symbol

	// Limits and Screen are the operator's own rules, which can only tighten the ledger's (spec: committee §5).
	Limits []policy.Limit `toml:"limit,omitempty"`  // the most that this node signs
	Screen string         `toml:"screen,omitempty"` // URL of the screening service; empty disables it

	Strikes []StrikeConfig `toml:"strike,omitempty"` // log entries to skip (spec: consensus §1)

	Alerts []alert.Rule `toml:"alerts,omitempty"` // webhooks of this node's operator

	// Contacts name the operators and escrow guardians in the web app.
	Contacts []client.Contact `toml:"contact,omitempty"`

	// TraitorOf makes this node a Byzantine member of the test cluster with this genesis hash. It is empty in
	// production, and node.toml cannot set it.
	TraitorOf string  `toml:"-"`
	Traitor   Traitor `toml:"-" json:"-"` // the node's behavior if TraitorOf is set

	// Peers maps member IDs to multiaddrs. It is needed where an address differs from the ledger's, and to fetch
	// the log when the node knows none of the current members.
	Peers map[string]string `toml:"peers"`

	// Checkpoints are HEIGHT:HEAD pairs from other operators (coffer status). A new node, or one that was offline
	// while the committee changed, follows only a history that contains them.
	Checkpoints []consensus.Checkpoint `toml:"checkpoints,omitempty"`

	Disk DiskLimits `toml:"disk"` // when the node rejects requests to protect its disk

	HistoryMiB int `toml:"history_mib,omitempty"` // space for coffer history and explain; default 512

	BackupTo BackupTo `toml:"backup_to,omitempty"` // automatic backups

	LogLevel  string `toml:"log_level,omitempty"`  // debug, info, warn or error; default info
	LogFormat string `toml:"log_format,omitempty"` // text or json; default text
	// Level is the level of the node's logger, which a reload sets. If it is nil, the level never changes.
	Level *slog.LevelVar `toml:"-"`

	FeeEvery   Duration `toml:"fee_every"`   // interval between fee attestations; default 60 s
	AliveAfter Duration `toml:"alive_after"` // silence after which a peer counts as offline; default 750 ms
	JoinWait   Duration `toml:"join_wait"`   // time for all parties to join a session; default 700 ms, and more for ECDSA with over three signers
	Silence    Duration `toml:"silence"`     // minimum wait for a connected but silent party; default 3 s, and more for ECDSA with over three signers
	RaftMillis int      `toml:"raft_millis"` // heartbeat and election timeout; default 1000
}

// ChainConfig describes one chain endpoint. The user and password may be part of the URL instead. The cookie file of
// Bitcoin Core or Litecoin Core replaces both, and is read again for each call.
type ChainConfig struct {
	Name     string `toml:"name"` // as in the genesis
	URL      string `toml:"url"`
	User     string `toml:"user,omitempty"`
	Password string `toml:"password,omitempty"`
	Cookie   string `toml:"cookie_file,omitempty"`
}

// Duration is a time.Duration that is written like "5s". Zero selects the default.
type Duration time.Duration

// UnmarshalText parses a duration such as "5s", and rejects a negative one.
func (d *Duration) UnmarshalText(b []byte) error {
	v, err := time.ParseDuration(string(b))
	if err == nil && v < 0 {
		err = fmt.Errorf("%s is negative", v)
	}
	*d = Duration(v)
	return err
}

// MarshalText formats the duration like "5s".
func (d Duration) MarshalText() ([]byte, error) { return []byte(time.Duration(d).String()), nil }

// Load reads dir's node.toml.
func Load(dir string) (Config, error) { return LoadFile(dir+"/node.toml", dir) }

// LoadFile reads the settings for the node in dir from a file with any name.
func LoadFile(file, dir string) (Config, error) { return loadFile(file, dir, nil) }

// loadFile is LoadFile with the argument edit of tomlfile.Read.
func loadFile(file, dir string, edit func([]byte) ([]byte, error)) (Config, error) {
	c := Config{API: defaultAPI}
	if err := tomlfile.Read(file, &c, edit); err != nil {
		return Config{}, fmt.Errorf("configuration: %w", err)
	}
	c.Dir = dir
	if c.Venues == nil && c.Prices == nil { // A file that has either key uses only the sources that it lists.
		c.Venues = venues.Names()
	}
	c.spell()
	for _, path := range c.paths() {
		var err error
		if *path, err = home.Expand(*path, nil); err != nil {
			return Config{}, errors.New("configuration: a path in node.toml begins with ~, but that home directory is unknown: write the full path")
		}
	}
	return c, nil
}

// paths returns the settings that name a file or directory, in which ~ is expanded.
func (c *Config) paths() []*string {
	all := []*string{&c.MetricsToken, &c.BackupTo.Folder, &c.BackupTo.Journal, &c.BackupTo.JournalCredentials}
	for i := range c.Chains {
		all = append(all, &c.Chains[i].Cookie)
	}
	for i := range c.Alerts {
		all = append(all, &c.Alerts[i].Secret)
	}
	return all
}

// spell normalizes the log settings and account IDs. It also replaces localhost in the URLs of price servers with
// its address, because their client does not resolve that name.
func (c *Config) spell() {
	c.LogLevel, c.LogFormat = strings.ToLower(c.LogLevel), strings.ToLower(c.LogFormat)
	if c.LogLevel == "warning" {
		c.LogLevel = "warn"
	}
	for i := range c.Prices {
		c.Prices[i] = typed.Local(c.Prices[i])
	}
	for i := range c.Alerts {
		if id, err := typed.Hex(c.Alerts[i].Account, 16); err == nil {
			c.Alerts[i].Account = hex.EncodeToString(id)
		}
	}
}

// Save writes node.toml. Only its owner can read a new file, because it may contain a chain node's password.
func (c Config) Save() error {
	b, err := toml.Marshal(c)
	if err != nil {
		return err
	}
	return os.WriteFile(c.Dir+"/node.toml", b, 0o600)
}

// Validate checks the configuration against the genesis.
func (c Config) Validate(g ledger.Genesis) error { return c.redact(c.validate(g)) }

func (c Config) validate(g ledger.Genesis) error {
	for _, have := range c.Chains {
		if err := adapters.Endpoint(have).Check(); err != nil {
			return fmt.Errorf("chain %s: %w", have.Name, err)
		}
	}
	for _, want := range g.Chains { // the status reports missing endpoints of chains that a vote listed
		if len(c.endpointsOf(want.Name)) == 0 {
			return errNoEndpoint(want.Name)
		}
	}
	for _, a := range g.Assets {
		if err := c.priced(a); err != nil {
			return err
		}
	}
	if err := c.validateListeners(); err != nil {
		return err
	}
	if _, err := api.ParseProxies(c.Proxies); err != nil {
		return err
	}
	if err := c.validateApp(); err != nil {
		return err
	}
	if _, err := Strikes(c, g.Hash()); err != nil {
		return err
	}
	if len(c.Checkpoints) > consensus.MaxCheckpoints {
		return fmt.Errorf("%d checkpoints are configured, but the limit is %d", len(c.Checkpoints), consensus.MaxCheckpoints)
	}
	if err := c.Disk.validate(); err != nil {
		return err
	}
	if c.HistoryMiB != 0 && (c.HistoryMiB < history.MinMiB || c.HistoryMiB > MiB) {
		return fmt.Errorf("history_mib is %d, but must be between %d and %d", c.HistoryMiB, history.MinMiB, MiB)
	}
	if err := c.validateLog(); err != nil {
		return err
	}
	if err := BackupTarget(c.BackupTo).validate(); err != nil {
		return err
	}
	if err := c.validatePolicy(c.listingForRules(g)); err != nil {
		return err
	}
	return alert.Validate(c.Alerts, c.listingForRules(g))
}

// validateApp checks the settings that the node passes to the web app.
func (c Config) validateApp() error {
	for _, node := range c.APIs {
		if _, err := web.Origin(node); err != nil {
			return fmt.Errorf("apis: %w", err)
		}
	}
	if err := validateContacts(c.Contacts); err != nil {
		return err
	}
	return web.CheckNotifier(c.Notifier)
}

func errNoEndpoint(chain string) error {
	return fmt.Errorf("no endpoint is configured for chain %s: add a [[chain]] table with its name and url to node.toml", chain)
}

// MetricsToken reads the token that grants access to /metrics in addition to the operator's token. It returns an
// empty string if none is configured.
func MetricsToken(c Config) (string, error) {
	if c.MetricsToken == "" {
		return "", nil
	}
	b, err := secret.ReadShared(c.MetricsToken)
	if err != nil {
		return "", c.redact(fmt.Errorf("metrics_token_file: %w", err))
	}
	token := strings.TrimSpace(string(b))
	if len(token) < 16 || len(token) > 1024 || strings.ContainsFunc(token, func(r rune) bool { return r <= ' ' || r > '~' }) {
		return "", fmt.Errorf("metrics_token_file %s must contain one line of 16 to 1024 characters without spaces", c.MetricsToken)
	}
	return token, nil
}

// validatePolicy checks that each limit has a listed asset and valid amounts, and that the screening service uses
// loopback or TLS.
func (c Config) validatePolicy(in ledger.Listing) error {
	for _, l := range c.Limits {
		if _, ok := in.Asset(l.Asset); !ok {
			return fmt.Errorf("limit: asset %q is not listed", l.Asset)
		}
		if l.Single == "" && l.Hour == "" && l.Day == "" {
			return fmt.Errorf("limit for %s: set at least one of single, hour and day", l.Asset)
		}
		for _, text := range []string{l.Single, l.Hour, l.Day} {
			if _, err := fixed.Parse(text); text != "" && err != nil {
				return fmt.Errorf("limit for %s: invalid amount %q: %w", l.Asset, text, err)
			}
		}
	}
	if c.Screen == "" {
		return nil
	}
	u, err := url.Parse(c.Screen)
	if err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" {
		return errors.New("screen must be an http or https URL")
	}
	if u.Scheme == "http" && !loopback.Is(u.Hostname()) {
		return fmt.Errorf("screen %s must use https or a loopback address", secret.Host(c.Screen))
	}
	return nil
}

// level returns the minimum level that is logged.
func (c Config) level() slog.Level {
	var l slog.Level
	if c.LogLevel == "" || l.UnmarshalText([]byte(c.LogLevel)) != nil { // Validate has rejected an invalid level
		return slog.LevelInfo
	}
	return l
}

func (c Config) validateLog() error {
	switch c.LogLevel {
	case "", "debug", "info", "warn", "error":
	default:
		return fmt.Errorf("log_level %q must be debug, info, warn or error", c.LogLevel)
	}
	switch c.LogFormat {
	case "", "text", "json":
	default:
		return fmt.Errorf("log_format %q must be text or json", c.LogFormat)
	}
	return nil
}

// NewLog returns a logger with the configured level and format, and sets c.Level so that a reload can change the
// level. With debug, it logs everything and reloads do not affect it.
func (c *Config) NewLog(w io.Writer, debug bool) *slog.Logger {
	level := new(slog.LevelVar)
	level.Set(c.level())
	if debug {
		level.Set(slog.LevelDebug)
	} else {
		c.Level = level
	}
	o := &slog.HandlerOptions{Level: level}
	if c.LogFormat == "json" {
		return slog.New(slog.NewJSONHandler(w, o))
	}
	return slog.New(slog.NewTextHandler(w, o))
}
