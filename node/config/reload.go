package config

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"sync"

	"github.com/pelletier/go-toml/v2"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/alert"
	"github.com/coffer-network/coffer/node/datadir"
	"github.com/coffer-network/coffer/node/history"
	"github.com/coffer-network/coffer/node/internal/worker"
	"github.com/coffer-network/coffer/node/policy"
)

// A reload applies all of node.toml or none of it. It rejects an invalid file with the messages of --check, and
// names any changed key that needs a restart. Otherwise it builds everything first and then switches in one step.
// The running configuration is therefore always a file that the operator wrote, and never a mixture of two.

// live lists the keys of node.toml that a reload can change.
var live = []string{"chain", "limit", "alerts", "screen", "venues", "prices", "disk", "backup_to", "log_level"}

// Reloaded is the result of a reload.
type Reloaded struct {
	Changed   []string  `json:"changed"` // the keys of node.toml that changed
	Endpoints []Reached `json:"endpoints"`
	Notes     []string  `json:"notes"` // warnings, as Config.Check returns them
}

// Users are the parts of a node that a Live configuration works with.
type Users struct {
	Member  worker.Member
	History *history.Store
	// LimitDisk is called with the disk limits after each reload.
	LimitDisk func(DiskLimits)
}

// Live is the configuration of a running node, with the adapters, the screening client and the
// alert engine that it describes. A reload replaces them in one step. It is safe for concurrent use.
type Live struct {
	users Users

	reloading sync.Mutex     // held for a whole reload
	listing   ledger.Listing // for which the chains were opened; guarded by reloading

	mu        sync.RWMutex
	cfg       Config
	text      []byte // a node.toml with the settings of cfg
	chains    map[string]chains.Chain
	screening *policy.Screening
	alerts    *alert.Engine
	lives     map[string]chan struct{} // by setting: closed when it changes
}

// NewLive opens what a validated configuration describes, without contacting anything.
func NewLive(c Config, g ledger.Genesis, users Users) (n *Live, err error) {
	n = &Live{users: users, cfg: c, listing: c.listing(g), screening: policy.NewScreening(c.Screen), lives: map[string]chan struct{}{}}
	if n.text, err = textOf(c); err != nil {
		return nil, err
	}
	if n.chains, err = OpenChains(c, g); err != nil {
		return nil, err
	}
	n.alerts, err = n.newAlerts(c, g)
	return n, err
}

// Config returns the current settings.
func (n *Live) Config() Config {
	n.mu.RLock()
	defer n.mu.RUnlock()
	return n.cfg
}

// Accepted returns a node.toml with the settings of the start or of the last successful reload, and their backup_to.
func (n *Live) Accepted() (text []byte, to BackupTarget) {
	n.mu.RLock()
	defer n.mu.RUnlock()
	return n.text, BackupTarget(n.cfg.BackupTo)
}

// textOf returns a node.toml with exactly the given settings. That is the operator's file, with its comments, unless
// it has been edited since they were loaded.
func textOf(c Config) (text []byte, err error) {
	onDisk, err := loadFile(filepath.Join(c.Dir, "node.toml"), c.Dir, func(b []byte) ([]byte, error) {
		text = slices.Clone(b)
		return b, nil
	})
	onDisk.LogFormat = c.LogFormat // A flag can override it.
	if err == nil && len(changedKeys(c, onDisk)) == 0 {
		return text, nil
	}
	return toml.Marshal(c)
}

// Chains returns the current adapters by the name of their chain. The caller must not modify the map.
func (n *Live) Chains() map[string]chains.Chain {
	n.mu.RLock()
	defer n.mu.RUnlock()
	return n.chains
}

// Screening returns the current screening client, which is nil if screening is disabled.
func (n *Live) Screening() *policy.Screening {
	n.mu.RLock()
	defer n.mu.RUnlock()
	return n.screening
}

// Alerts returns the current alert engine.
func (n *Live) Alerts() *alert.Engine {
	n.mu.RLock()
	defer n.mu.RUnlock()
	return n.alerts
}

// Reload reads node.toml again, and applies either all of its changes or none.
func (n *Live) Reload(ctx context.Context) (Reloaded, error) {
	n.reloading.Lock()
	defer n.reloading.Unlock()
	r, err := n.reload(ctx)
	if err != nil {
		n.users.Member.Log().Error("configuration reload failed, all settings are unchanged", slog.Any("err", err))
		return r, err
	}
	n.users.Member.Log().Info("configuration reloaded", slog.String("changed", strings.Join(r.Changed, " ")))
	return r, nil
}

func (n *Live) reload(ctx context.Context) (r Reloaded, err error) {
	cfg, err := Load(n.cfg.Dir)
	if err != nil {
		return r, err
	}
	text, err := textOf(cfg)
	if err != nil {
		return r, err
	}
	g, err := datadir.LoadGenesis(n.cfg.Dir)
	if err != nil {
		return r, err
	}
	notes, err := cfg.Check(g)
	if err != nil {
		return r, fmt.Errorf("configuration: %w", err)
	}
	r = Reloaded{Changed: changedKeys(n.cfg, cfg), Endpoints: []Reached{}, Notes: append([]string{}, notes...)}
	if rest := slices.DeleteFunc(slices.Clone(r.Changed), func(key string) bool { return slices.Contains(live, key) }); len(rest) > 0 {
		return r, fmt.Errorf("changing %s requires a restart, so none of the changes in the file were applied", strings.Join(rest, ", "))
	}
	all, err := OpenChains(cfg, g)
	if err != nil {
		return r, err
	}
	engine := n.alerts
	if slices.Contains(r.Changed, "alerts") {
		if engine, err = n.newAlerts(cfg, g); err != nil {
			return r, err
		}
	}
	if slices.Contains(r.Changed, "chain") {
		if r.Endpoints, err = cfg.Reach(ctx, g); err != nil {
			return r, err
		}
	}
	n.take(cfg, text, r.Changed, all, engine)
	return r, nil
}

// take switches to the new settings in one step, and restarts the work that depends on those that changed.
func (n *Live) take(cfg Config, text []byte, changed []string, all map[string]chains.Chain, engine *alert.Engine) {
	n.mu.Lock()
	defer n.mu.Unlock()
	next := map[string]chains.Chain{}
	for name, c := range all {
		next[name] = c
		if old := n.chains[name]; old != nil && slices.Equal(n.cfg.endpointsOf(name), cfg.endpointsOf(name)) {
			next[name] = old
		} else {
			n.begin("chain " + name)
		}
	}
	if n.cfg.Screen != cfg.Screen {
		n.screening = policy.NewScreening(cfg.Screen)
	}
	n.chains, n.alerts, n.text = next, engine, text
	to, from := reflect.ValueOf(&n.cfg).Elem(), reflect.ValueOf(cfg)
	for i := range to.NumField() {
		if key := tomlKey(to.Type().Field(i)); slices.Contains(changed, key) {
			to.Field(i).Set(from.Field(i))
			if key == "prices" { // the oracle queries both
				key = "venues"
			}
			n.begin(key)
		}
	}
	n.users.LimitDisk(cfg.Disk)
	if n.cfg.Level != nil {
		n.cfg.Level.Set(cfg.level())
	}
}

func (c Config) endpointsOf(chain string) []ChainConfig {
	return slices.DeleteFunc(slices.Clone(c.Chains), func(x ChainConfig) bool { return x.Name != chain })
}

func tomlKey(f reflect.StructField) string {
	key, _, _ := strings.Cut(f.Tag.Get("toml"), ",")
	return key
}

// changedKeys returns the keys in which two configurations differ.
func changedKeys(a, b Config) []string {
	keys := []string{}
	x, y := reflect.ValueOf(a), reflect.ValueOf(b)
	for i := range x.NumField() {
		if key := tomlKey(x.Type().Field(i)); key != "-" && !reflect.DeepEqual(x.Field(i).Interface(), y.Field(i).Interface()) {
			keys = append(keys, key)
		}
	}
	return keys
}

// begin makes Restarting restart the work that depends on a setting. The caller holds mu.
func (n *Live) begin(what string) {
	if c := n.lives[what]; c != nil {
		close(c)
		delete(n.lives, what)
	}
}

// Restarting runs do until ctx ends, and cancels and restarts it whenever the setting what changes. what is a key
// of node.toml, or "chain NAME" for one chain. The key "venues" also covers "prices".
func (n *Live) Restarting(ctx context.Context, what string, do func(context.Context)) {
	for ctx.Err() == nil {
		n.mu.Lock()
		c := n.lives[what]
		if c == nil {
			c = make(chan struct{})
			n.lives[what] = c
		}
		n.mu.Unlock()
		life, end := context.WithCancel(ctx)
		stop := make(chan struct{})
		go func() {
			defer close(stop)
			select {
			case <-c:
			case <-ctx.Done():
			}
			end()
		}()
		do(life)
		<-stop
	}
}

// newAlerts returns an alert engine for the rules of cfg.
func (n *Live) newAlerts(cfg Config, g ledger.Genesis) (*alert.Engine, error) {
	return alert.New(alert.Config{
		Rules: cfg.Alerts, Listing: cfg.listingForRules(g), Source: n.users.Member, History: n.users.History, Log: n.users.Member.Log(), Count: n.users.Member.Metrics().Alert,
		Live: isCurrent,
	})
}

// ReloadAt reloads the configuration on each signal, until ctx ends. The outcome is logged.
func (n *Live) ReloadAt(ctx context.Context, signals <-chan os.Signal) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-signals:
			if _, err := n.Reload(ctx); errors.Is(err, context.Canceled) {
				return
			}
		}
	}
}
