package guardian

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/internal/atomicfile"
	"github.com/coffer-network/coffer/internal/userfile"
	"github.com/coffer-network/coffer/ledger"
)

// Settings is the configuration stored in a guardian's directory.
type Settings struct {
	Genesis ledger.Hash `json:"genesis"` // the cluster's genesis hash, obtained from its operators
	Nodes   []string    `json:"nodes"`   // URLs of the cluster's APIs, preferably of several operators
	Bitcoin string      `json:"bitcoin"` // URL of the guardian's own Bitcoin node
	Cookie  string      `json:"cookie"`  // optional Bitcoin Core cookie file for that node
	// Ethereum, Solana, ICP and Litecoin are the URLs of the guardian's own nodes of those chains. A chain
	// without a URL is not checked.
	Ethereum string `json:"ethereum,omitempty"`
	Solana   string `json:"solana,omitempty"`
	ICP      string `json:"icp,omitempty"`
	Litecoin string `json:"litecoin,omitempty"`
	// LitecoinCookie is the optional cookie file of the Litecoin node.
	LitecoinCookie string `json:"litecoinCookie,omitempty"`
	// Networks are the same for further EVM networks, by their names in the cluster.
	Networks map[string]string `json:"networks,omitempty"`
	// Venues are the sources of the guardian's own prices. Each is the name of an exchange, or the
	// URL template of a price server. Without any, prices are not checked.
	Venues []string `json:"venues,omitempty"`
	// Patience is how long a loss may stay unexplained, or no newer snapshot be available, before that raises an alarm.
	Patience Duration `json:"patience"`
	// Notice is how long the guardian waits after finding a theft before it signs a slash. In that time, the
	// cluster can still deliver a log that explains the loss.
	Notice Duration `json:"notice"`
}

// Duration is a time.Duration that is encoded as text.
type Duration time.Duration

// MarshalText returns the duration in the form "24h0m0s".
func (d Duration) MarshalText() ([]byte, error) { return []byte(time.Duration(d).String()), nil }

// UnmarshalText parses a duration as time.ParseDuration does.
func (d *Duration) UnmarshalText(b []byte) error {
	v, err := time.ParseDuration(string(b))
	*d = Duration(v)
	return err
}

// Names of the files in a guardian's directory.
const (
	settingsFile  = "guardian.json"
	booksFile     = "books"
	cursorFile    = "bitcoin.cursor"
	lookFile      = "look.json"
	noticeFile    = "notice.json"
	withdrawnFile = "theft.withdrawn"
	theftFile     = "theft.evidence"
	keyFile       = "key"
	redeemDir     = "redeem"
	orderDir      = "orders"
)

// Guardian is a guardian that runs on an open directory.
type Guardian struct {
	Settings
	// OnlySet restricts new orders to the BondSet with this address. Members could otherwise appoint a set that has
	// this guardian but needs their puppets, and make every order spend a small coin of that set.
	OnlySet string

	dir  string
	http *http.Client
	wait time.Duration // for the other nodes once one has answered

	segmentWait time.Duration // for the response to one request for a segment

	books *ledger.State // the guardian's snapshot; nil until it has one
	cert  ledger.Certificate
	replica
	desk     claimDesk
	cosigner *cosigner // nil unless it serves escrows

	injected    map[string]chains.Chain        // adapters that tests supply, by chain
	connections map[string]connection          // by name
	observed    map[string]chains.Observations // of the last look; a chain that was not read to its tip is absent
	inspected   inspection                     // of the last look
}

// Create initializes a guardian's directory with the given settings and opens it.
func Create(dir string, s Settings) (*Guardian, error) {
	if err := s.check(); err != nil {
		return nil, err
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	if Exists(dir) {
		return nil, fmt.Errorf("%s is already a guardian's directory", dir)
	}
	if err := writeJSON(filepath.Join(dir, settingsFile), s); err != nil {
		return nil, err
	}
	return Open(dir)
}

// Configure replaces the settings of an existing directory. The cluster cannot be changed.
func (g *Guardian) Configure(s Settings) error {
	if s.Genesis != g.Genesis {
		return fmt.Errorf("%s watches the cluster with the genesis hash %s: use another directory for another cluster", g.dir, g.Genesis)
	}
	if err := s.check(); err != nil {
		return err
	}
	if err := writeJSON(g.at(settingsFile), s); err != nil {
		return err
	}
	g.Settings, g.connections = s, nil
	return nil
}

// Exists reports whether a directory is set up for watching.
func Exists(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, settingsFile))
	return err == nil
}

// Open loads a guardian from its directory.
func Open(dir string) (*Guardian, error) {
	g := &Guardian{dir: dir, http: &http.Client{}, wait: othersWithin, segmentWait: segmentWithin}
	if err := userfile.ReadJSON(g.at(settingsFile), userfile.MaxSettings, &g.Settings); err != nil {
		return nil, fmt.Errorf("%s is not set up for watching (see coffer guardian init --help): %w", dir, err)
	}
	if err := g.openReplica(); err != nil {
		return nil, err
	}
	return g, nil
}

// Books returns the guardian's snapshot of the ledger, or nil if it has none yet.
func (g *Guardian) Books() *ledger.State { return g.books }

func (g *Guardian) at(name string) string { return filepath.Join(g.dir, name) }

func writeJSON(path string, v any) error {
	b, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		return err
	}
	return atomicfile.Write(path, append(b, '\n'))
}

func readJSON(path string, v any) error {
	return userfile.ReadJSON(path, userfile.MaxData, v)
}
