package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/alert"
	"github.com/coffer-network/coffer/node/history"
	"github.com/coffer-network/coffer/node/internal/policy"
)

// A reload takes node.toml as a start would, whole or not at all:
//
//	a wrong file               refused, in the words of --check
//	a key that needs a restart refused, with its name
//	otherwise                  everything is made anew first, then taken in one step
//
// So what runs is always one file that its operator wrote. Why not the part that needs no
// restart: what then runs is written down nowhere.

// live are the keys of node.toml that a reload takes.
var live = []string{"chain", "limit", "alerts", "screen", "venues", "prices", "disk", "backup_to", "log_level"}

// Reloaded is what a reload came to.
type Reloaded struct {
	Changed   []string  `json:"changed"` // keys of node.toml; none: it is as it was
	Endpoints []Reached `json:"endpoints"`
	Notes     []string  `json:"notes"` // what the operator may not mean
}

// Reload has the node that runs in dir take its node.toml anew.
func Reload(ctx context.Context, dir string) (r Reloaded, err error) {
	return r, giveOrder(ctx, dir, "/reload", &r)
}

// settings are those of a node's operator, as node.toml has them now, with who works by them.
type settings struct {
	*member
	history *history.Store
	room    *room

	reloading sync.Mutex               // held for a whole reload
	lives     map[string]chan struct{} // closed when what a piece of work uses changes; under setMu
	file      Config                   // as node.toml had it; under setMu
	listing   ledger.Listing           // that chains were opened for; under reloading
	alerts    *alert.Engine            // under setMu
}

func newSettings(m *member, file Config, g ledger.Genesis, history *history.Store, room *room) (n *settings, err error) {
	n = &settings{member: m, history: history, room: room, lives: map[string]chan struct{}{}, file: file, listing: file.listing(g)}
	n.alerts, err = n.newAlerts(file, g)
	return n, err
}

func (n *settings) alerter() *alert.Engine {
	n.setMu.RLock()
	defer n.setMu.RUnlock()
	return n.alerts
}

// Reload takes node.toml anew.
func (n *settings) Reload(ctx context.Context) (Reloaded, error) {
	n.reloading.Lock()
	defer n.reloading.Unlock()
	r, err := n.reload(ctx)
	if err != nil {
		n.log.Error("configuration reload failed, all settings are unchanged", slog.Any("err", err))
		return r, err
	}
	n.log.Info("configuration reloaded", slog.String("changed", strings.Join(r.Changed, " ")))
	return r, nil
}

func (n *settings) reload(ctx context.Context) (r Reloaded, err error) {
	cfg, err := LoadConfig(n.cfg.Dir)
	if err != nil {
		return r, err
	}
	g, err := LoadGenesis(n.cfg.Dir)
	if err != nil {
		return r, err
	}
	notes, err := cfg.Check(g)
	if err != nil {
		return r, fmt.Errorf("configuration: %w", err)
	}
	r = Reloaded{Changed: changedKeys(n.file, cfg), Endpoints: []Reached{}, Notes: append([]string{}, notes...)}
	if rest := slices.DeleteFunc(slices.Clone(r.Changed), func(key string) bool { return slices.Contains(live, key) }); len(rest) > 0 {
		return r, fmt.Errorf("changing %s requires a restart, so none of the changes in the file were applied", strings.Join(rest, ", "))
	}
	all, err := cfg.openChains(g)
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
	n.take(cfg, r.Changed, all, engine)
	return r, nil
}

// take replaces in one step what a reload may, and has who works with it begin anew.
func (n *settings) take(cfg Config, changed []string, all map[string]chains.Chain, engine *alert.Engine) {
	n.setMu.Lock()
	defer n.setMu.Unlock()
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
	n.chains, n.alerts, n.file = next, engine, cfg
	to, from := reflect.ValueOf(&n.cfg).Elem(), reflect.ValueOf(cfg)
	for i := range to.NumField() {
		if key := tomlKey(to.Type().Field(i)); slices.Contains(changed, key) {
			to.Field(i).Set(from.Field(i))
			if key == "prices" { // asked by who asks the venues
				key = "venues"
			}
			n.begin(key)
		}
	}
	n.room.limit(cfg.Disk)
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

// changedKeys are those in which two files differ.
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

// begin ends the lives of work that use a setting; the caller holds setMu.
func (n *settings) begin(what string) {
	if c := n.lives[what]; c != nil {
		close(c)
		delete(n.lives, what)
	}
}

// anew does work until ctx ends, and once more from the beginning after each reload that
// changes what it works with.
func (n *settings) anew(ctx context.Context, what string, do func(context.Context)) {
	for ctx.Err() == nil {
		n.setMu.Lock()
		c := n.lives[what]
		if c == nil {
			c = make(chan struct{})
			n.lives[what] = c
		}
		n.setMu.Unlock()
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

// newAlerts makes the engine of a file's rules.
func (n *settings) newAlerts(cfg Config, g ledger.Genesis) (*alert.Engine, error) {
	return alert.New(alert.Config{
		Rules: cfg.Alerts, Listing: cfg.listing(g), Source: n.member, History: n.history, Log: n.log, Count: n.metrics.Alert,
		Live: func(v *ledger.State) bool { return time.Since(time.UnixMilli(int64(v.Millis))) < time.Minute },
	})
}

// reloadAt takes node.toml anew with each signal, until ctx ends. Who sent it reads in the
// log what came of it.
func (n *settings) reloadAt(ctx context.Context, signals <-chan os.Signal) {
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
