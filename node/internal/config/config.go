package config

import (
	"encoding/hex"
	"errors"
	"fmt"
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
	"github.com/coffer-network/coffer/node/history"
	"github.com/coffer-network/coffer/node/home"
	"github.com/coffer-network/coffer/node/internal/adapters"
	"github.com/coffer-network/coffer/node/internal/policy"
	"github.com/coffer-network/coffer/node/internal/tomlfile"
	"github.com/coffer-network/coffer/node/loopback"
	"github.com/coffer-network/coffer/node/secret"
	"github.com/coffer-network/coffer/web"
	"github.com/pelletier/go-toml/v2"
)

// Config is what differs from node to node. What must be equal everywhere is
// in genesis. Unknown keys of the file are errors.
type Config struct {
	Dir      string `toml:"-"`              // data directory: node.toml, genesis.cbor, identity, keystore, raft
	Name     string `toml:"name,omitempty"` // of a node that is not in the genesis; else the genesis says it
	Listen   string `toml:"listen"`         // multiaddr of the one peer port
	API      string `toml:"api"`            // host:port of the public HTTP listener
	Operator string `toml:"operator"`       // host:port of the operators' listener, loopback; empty: none

	// OperatorHosts are further names by which callers of this machine reach that listener,
	// such as host.docker.internal. MetricsToken is a file with what opens /metrics there,
	// and nothing else; who scrapes may read it too, by its group.
	OperatorHosts []string `toml:"operator_hosts,omitempty"`
	MetricsToken  string   `toml:"metrics_token_file,omitempty"`

	// Proxies are reverse proxies before API, as addresses or networks: of their callers each
	// has limits of his own, by X-Forwarded-For.
	Proxies []string `toml:"proxies,omitempty"`

	// APIs are where browsers reach nodes of this cluster. The app that this node serves
	// goes on there when the node is silent.
	APIs []string `toml:"apis,omitempty"`

	Chains []ChainConfig `toml:"chain"`
	Venues []string      `toml:"venues"` // public venues that are asked for prices: of venues.Names
	Prices []string      `toml:"prices"` // URLs of price servers besides, {asset} stands for the asset's symbol

	// What this node's operator adds to the ledger's rules; it can only be stricter
	// (spec: committee §5).
	Limits []policy.Limit `toml:"limit,omitempty"`  // what this node signs at most
	Screen string         `toml:"screen,omitempty"` // URL of the operator's screening service; empty: none

	Strikes []StrikeConfig `toml:"strike,omitempty"` // commands that end every process (spec: consensus §1)

	Alerts []alert.Rule `toml:"alerts,omitempty"` // webhooks of this node's operator

	// TraitorOf makes this node a traitor of the cluster with this genesis hash,
	// which has to be a test network; "" in earnest, and no file can say otherwise.
	TraitorOf string  `toml:"-"`
	Traitor   Traitor `toml:"-" json:"-"` // who speaks for it then

	// Peers are member id → multiaddr: where it differs from the ledger's, and from
	// whom a node gets the log that knows no member of today.
	Peers map[string]string `toml:"peers"`

	// Checkpoints are HEIGHT:HEAD of the chain, told by other operators (coffer status): a
	// node that begins, or was away while its committee changed, follows no other.
	Checkpoints []consensus.Checkpoint `toml:"checkpoints,omitempty"`

	Disk DiskLimits `toml:"disk"` // when this node's disk takes no more of clients

	HistoryMiB int `toml:"history_mib,omitempty"` // of what coffer history and explain tell from; default 512

	BackupTo BackupTo `toml:"backup_to,omitempty"` // where the node leaves its own backups

	LogLevel  string `toml:"log_level,omitempty"`  // debug, info, warn or error; default info
	LogFormat string `toml:"log_format,omitempty"` // text or json; default text
	// Level is that of the log which the node is given; a reload sets it. nil: it stays.
	Level *slog.LevelVar `toml:"-"`

	FeeEvery   Duration `toml:"fee_every"`   // between fee attestations; default 60 s
	AliveAfter Duration `toml:"alive_after"` // silence after which a peer counts as gone; default 750 ms
	JoinWait   Duration `toml:"join_wait"`   // within which all parties of a session must have joined; default 700 ms
	Silence    Duration `toml:"silence"`     // least time a connected party of a session may be mute; default 3 s
	RaftMillis int      `toml:"raft_millis"` // heartbeat and election timeout; default 1000
}

// ChainConfig says where a chain's node answers. User and password may stand in the URL
// instead; for Bitcoin Core its cookie file does for both, and is read again for each call.
type ChainConfig struct {
	Name     string `toml:"name"` // as in genesis
	URL      string `toml:"url"`
	User     string `toml:"user,omitempty"`
	Password string `toml:"password,omitempty"`
	Cookie   string `toml:"cookie_file,omitempty"`
}

// Duration is a time.Duration spelled as in "5s"; "0s" means the default.
type Duration time.Duration

// UnmarshalText reads "5s".
func (d *Duration) UnmarshalText(b []byte) error {
	v, err := time.ParseDuration(string(b))
	if err == nil && v < 0 {
		err = fmt.Errorf("%s is negative", v)
	}
	*d = Duration(v)
	return err
}

// MarshalText writes "5s".
func (d Duration) MarshalText() ([]byte, error) { return []byte(time.Duration(d).String()), nil }

// Load reads dir's node.toml.
func Load(dir string) (Config, error) {
	var c Config
	if err := tomlfile.Read(dir+"/node.toml", &c, nil); err != nil {
		return Config{}, fmt.Errorf("configuration: %w", err)
	}
	c.Dir = dir
	c.spell()
	for _, path := range c.paths() {
		var err error
		if *path, err = home.Expand(*path, nil); err != nil {
			return Config{}, errors.New("configuration: a path in node.toml begins with ~, but that home directory is unknown: write the full path")
		}
	}
	return c, nil
}

// paths are all that name a file or folder: there ~ is a home directory.
func (c *Config) paths() []*string {
	all := []*string{&c.MetricsToken, &c.BackupTo.Folder}
	for i := range c.Chains {
		all = append(all, &c.Chains[i].Cookie)
	}
	for i := range c.Alerts {
		all = append(all, &c.Alerts[i].Secret)
	}
	return all
}

// spell writes accounts in their one spelling, and localhost as the address that it
// stands for where a price server is named: its client knows addresses alone.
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

// Save writes node.toml, readable by its owner alone: it may hold a chain
// node's password.
func (c Config) Save() error {
	b, err := toml.Marshal(c)
	if err != nil {
		return err
	}
	return os.WriteFile(c.Dir+"/node.toml", b, 0o600)
}

// Validate checks the configuration against genesis.
func (c Config) Validate(g ledger.Genesis) error { return c.redact(c.validate(g)) }

func (c Config) validate(g ledger.Genesis) error {
	for _, have := range c.Chains {
		if err := adapters.Endpoint(have).Check(); err != nil {
			return fmt.Errorf("chain %s: %w", have.Name, err)
		}
	}
	for _, want := range g.Chains { // of those that votes listed, status says what is missing
		if len(c.endpointsOf(want.Name)) == 0 {
			return fmt.Errorf("no endpoint is configured for chain %s: add a [[chain]] table with its name and url to node.toml", want.Name)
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
	for _, node := range c.APIs {
		if _, err := web.Origin(node); err != nil {
			return fmt.Errorf("apis: %w", err)
		}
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
	if err := c.validatePolicy(c.listing(g)); err != nil {
		return err
	}
	return alert.Validate(c.Alerts, c.listing(g))
}

// MetricsToken is what opens /metrics beside the operator's token; "": nothing does.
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

// validatePolicy checks that limits are of assets and numbers, and that screening
// is asked over loopback or TLS.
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
