package guardian

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/bitcoin"
	"github.com/coffer-network/coffer/internal/userfile"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/plan"
	"github.com/coffer-network/coffer/node/secret"
)

// Settings are what a guardian's folder is made with.
type Settings struct {
	Genesis ledger.Hash `json:"genesis"` // of the cluster, from its operators
	Nodes   []string    `json:"nodes"`   // APIs that books are read from; more than one, of several operators
	Bitcoin string      `json:"bitcoin"` // URL of his own node
	Cookie  string      `json:"cookie"`  // file with user:password for it, as Bitcoin Core writes one; "": none
	// Patience is for how long a spend may go unexplained, and books may be missing, before
	// that is an alarm.
	Patience Duration `json:"patience"`
	// Notice is for how long he signs no slash after he found a theft: whoever has books that
	// explain the spend can show them.
	Notice Duration `json:"notice"`
}

// Duration is written as people do.
type Duration time.Duration

// MarshalText writes "24h0m0s".
func (d Duration) MarshalText() ([]byte, error) { return []byte(time.Duration(d).String()), nil }

// UnmarshalText reads it.
func (d *Duration) UnmarshalText(b []byte) error {
	v, err := time.ParseDuration(string(b))
	*d = Duration(v)
	return err
}

// Names of the files in a guardian's folder.
const (
	settingsFile = "guardian.json"
	booksFile    = "books"
	cursorFile   = "bitcoin.cursor"
	doubtsFile   = "doubts.json"
	theftFile    = "theft.evidence"
	keyFile      = "key"
	redeemDir    = "redeem"
	orderDir     = "orders"
)

// Guardian is an open folder.
type Guardian struct {
	Settings
	dir  string
	http *http.Client
	wait time.Duration // for the other nodes once one has answered

	books *ledger.State // kept; nil: none yet
	cert  ledger.Certificate
}

// Create makes a folder what a guardian watches by.
func Create(dir string, s Settings) (*Guardian, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	if _, err := os.Stat(filepath.Join(dir, settingsFile)); err == nil {
		return nil, fmt.Errorf("%s is already a guardian's directory", dir)
	}
	if err := writeJSON(filepath.Join(dir, settingsFile), s); err != nil {
		return nil, err
	}
	return Open(dir)
}

// Open reads what is in a folder.
func Open(dir string) (*Guardian, error) {
	g := &Guardian{dir: dir, http: &http.Client{}, wait: othersWithin}
	if err := userfile.ReadJSON(g.at(settingsFile), userfile.MaxSettings, &g.Settings); err != nil {
		return nil, fmt.Errorf("%s is not set up for watching (see coffer guardian init --help): %w", dir, err)
	}
	f, err := os.Open(g.at(booksFile))
	if errors.Is(err, fs.ErrNotExist) {
		return g, nil
	}
	if err != nil {
		return nil, err
	}
	defer f.Close()
	if g.books, g.cert, err = ledger.ReadBooks(f, g.Genesis); err != nil {
		return nil, fmt.Errorf("%s: %w", f.Name(), err)
	}
	return g, nil
}

// Books are those that are kept; nil: none yet.
func (g *Guardian) Books() *ledger.State { return g.books }

// Claims are what each account is owed by the kept books, in satoshi, and by what came since.
func (g *Guardian) Claims() (map[ledger.AccountID]uint64, error) {
	var t Theft
	if known, err := g.Theft(); err == nil {
		t = *known
	}
	list, err := g.books.Claims(t.Paid...)
	if err != nil {
		return nil, err
	}
	owed := map[ledger.AccountID]uint64{}
	for _, c := range append(list, t.Late...) {
		owed[c.Account] += c.Sats
	}
	return owed, nil
}

// Members are those of the kept books.
func (g *Guardian) Members() []ledger.Member {
	if g.books == nil {
		return nil
	}
	return g.books.Epoch().Members
}

func (g *Guardian) at(name string) string { return filepath.Join(g.dir, name) }

// Report is what a guardian knows after a look.
type Report struct {
	Height uint64    `json:"height"` // LogIndex of the books that are kept
	Time   time.Time `json:"time"`   // of these books, by the ledger's clock
	Claims uint64    `json:"claimsSats"`
	Bonds  uint64    `json:"bondsSats"`       // there on the chain, for these guardians
	Theft  *Theft    `json:"theft,omitempty"` // proven
	Alarm  string    `json:"alarm,omitempty"` // what is wrong; empty: nothing
}

// Theft is a spend of the pool's coins that the books did not plan, or what a guardian judged
// by other means.
type Theft struct {
	Coin   string    `json:"coin,omitempty"` // txid:vout, or a sequence of another chain
	TxID   string    `json:"txid,omitempty"`
	Height uint64    `json:"height,omitempty"`
	Block  string    `json:"block,omitempty"`
	Told   bool      `json:"told,omitempty"`   // by members, more than can steal together: the own node does not follow that chain
	Judged string    `json:"judged,omitempty"` // why this guardian holds that the pool is lost
	Found  time.Time `json:"found"`

	// What Bitcoin shows of the time between the last books and now: payouts that arrived, and
	// deposits that no books have.
	Paid []uint64       `json:"paid,omitempty"`
	Late []ledger.Claim `json:"late,omitempty"`
}

func (t Theft) String() string {
	if t.Judged != "" {
		return "declared by this guardian: " + t.Judged
	}
	return fmt.Sprintf("transaction %s spent %s, and the ledger did not plan it", t.TxID, t.Coin)
}

// Look reads newer books, follows the chain, and keeps the books if every coin they name is
// there or was spent as they planned.
func (g *Guardian) Look(ctx context.Context) (r Report, err error) {
	news, why := g.newest(ctx)
	defer news.drop()
	v := news.books
	if v == nil {
		v = g.books
	}
	if v == nil {
		return r, fmt.Errorf("no snapshot could be downloaded yet: %w", why)
	}
	txid, what, told := v.Unplanned()
	if told && g.books != nil {
		v = g.books // from the new ones the coin is gone
	}
	unplanned, o, err := g.unplanned(ctx, v)
	if err != nil {
		return r, err
	}
	doubts := map[string]time.Time{} // by coin: since when its spend is not explained
	if err := readJSON(g.at(doubtsFile), &doubts); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return r, err
	}
	still := map[string]time.Time{}
	for _, t := range unplanned {
		since, known := doubts[t.Coin]
		if !known {
			since = time.Now()
		}
		still[t.Coin] = since
		if r.Theft == nil && (told && t.TxID == txid || !told && time.Since(since) >= time.Duration(g.Patience)) {
			r.Theft = &t
		}
	}
	if told && r.Theft == nil { // on another chain than Bitcoin: the members' word, and not only thieves'
		r.Theft = &Theft{Coin: what, TxID: txid, Told: true}
	}
	switch {
	case r.Theft != nil && g.books != nil:
		by := g.at(booksFile)
		if r.Theft.Told {
			by = news.file
		}
		r.Theft.since(g.books, o)
		if err := g.writeEvidence(*r.Theft, by); err != nil {
			return r, err
		}
	case len(unplanned) == 0 && news.books != nil:
		if err := g.keep(news); err != nil {
			return r, err
		}
	}
	if err := writeJSON(g.at(doubtsFile), still); err != nil {
		return r, err
	}
	return r, g.report(ctx, &r, why, len(unplanned))
}

// keep has books take the place of the old ones.
func (g *Guardian) keep(a answer) error {
	if err := os.Rename(a.file, g.at(booksFile)); err != nil {
		return err
	}
	g.books, g.cert = a.books, a.cert
	return nil
}

func (g *Guardian) report(ctx context.Context, r *Report, why error, unexplained int) error {
	if known, err := g.Theft(); err == nil {
		r.Theft = known
	}
	switch {
	case r.Theft != nil:
		r.Alarm = "theft: " + r.Theft.String()
	case unexplained > 0:
		r.Alarm = fmt.Sprintf("coins in custody were spent, and no snapshot explains it yet (number of coins: %d)", unexplained)
	case why != nil && time.Since(time.UnixMilli(int64(g.books.Millis))) > time.Duration(g.Patience):
		r.Alarm = "cannot download a newer snapshot: " + why.Error()
	}
	if g.books == nil {
		return nil
	}
	r.Height, r.Time = g.cert.Approval.RootHeight, time.UnixMilli(int64(g.books.Millis)).UTC()
	claims, err := g.Claims()
	if err != nil {
		return err
	}
	for _, sats := range claims {
		r.Claims += sats
	}
	coins, err := g.bonds(ctx)
	for _, c := range coins {
		r.Bonds += c.Sats
	}
	return err
}

// What the books of one node may take. Once one has answered, the others have a moment: who
// is slow on purpose holds up nothing.
const (
	booksWithin  = 10 * time.Minute
	othersWithin = 10 * time.Second
	maxBooks     = 4 << 30 // bytes
)

// answer is what one node serves.
type answer struct {
	books *ledger.State
	cert  ledger.Certificate
	file  string // with the same as it came; empty: kept nowhere
	err   error
}

func (a answer) drop() {
	if a.file != "" {
		_ = os.Remove(a.file) // the next look writes over it
	}
}

// newest reads the books of all nodes and returns the newest, if they are newer than those
// kept. why says what stood in the way; nil: nothing, and there may be no newer ones. With
// evidence of a theft the books are closed: it says what came since, and newer ones have that too.
func (g *Guardian) newest(ctx context.Context) (news answer, why error) {
	if _, err := g.Theft(); g.books != nil && err == nil {
		return answer{}, nil
	}
	ctx, cancel := context.WithTimeout(ctx, booksWithin)
	defer cancel()
	all := make(chan answer)
	for i, node := range g.Nodes {
		go func() { all <- g.read(ctx, node, i) }()
	}
	best := uint64(0)
	if g.books != nil {
		best = g.cert.Approval.RootHeight
	}
	good := false
	for range g.Nodes {
		a := <-all
		if a.err != nil {
			why = errors.Join(why, a.err)
			continue
		}
		if !good {
			defer time.AfterFunc(g.wait, cancel).Stop()
		}
		good = true
		if a.cert.Approval.RootHeight <= best {
			a.drop()
			continue
		}
		news.drop()
		best, news = a.cert.Approval.RootHeight, a
	}
	if good {
		why = nil
	}
	return news, why
}

// read checks books while they come: of what is none, little is read.
func (g *Guardian) read(ctx context.Context, node string, i int) (a answer) {
	defer func() {
		if a.err != nil {
			a.drop()
			a = answer{err: fmt.Errorf("%s: %w", secret.Host(node), a.err)}
		}
	}()
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, strings.TrimRight(node, "/")+"/v1/books", nil)
	if err != nil {
		return answer{err: secret.Hide(err)}
	}
	resp, err := g.http.Do(r)
	if err != nil {
		return answer{err: secret.Hide(err)}
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return answer{err: fmt.Errorf("HTTP status %s", resp.Status)}
	}
	body := io.LimitReader(resp.Body, maxBooks)
	if g.dir == "" {
		a.books, a.cert, a.err = ledger.ReadBooks(body, g.Genesis)
		return a
	}
	a.file = g.at(fmt.Sprintf("%s.%d", booksFile, i))
	f, err := os.OpenFile(a.file, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return answer{err: err}
	}
	a.books, a.cert, a.err = ledger.ReadBooks(io.TeeReader(body, f), g.Genesis)
	a.err = errors.Join(a.err, f.Sync(), f.Close())
	return a
}

// unplanned follows the chain and returns the spends of coins in custody that v does not plan.
func (g *Guardian) unplanned(ctx context.Context, v *ledger.State) (found []Theft, o chains.Observations, err error) {
	chain, err := g.chain(v)
	if err != nil {
		return nil, o, err
	}
	cursor, err := os.ReadFile(g.at(cursorFile))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, o, err
	}
	for first := true; first || o.Behind > 0 || o.Again > 0; first = false {
		if o, cursor, err = chain.Watch(ctx, plan.ChainView(v, ledger.Bitcoin), cursor); err != nil {
			return nil, o, err
		}
	}
	if err := replace(g.at(cursorFile), cursor); err != nil {
		return nil, o, err
	}
	for _, s := range o.Spends {
		if _, ours := v.Coins.Get(s.Anchor); ours && s.Foreign {
			found = append(found, Theft{Coin: s.Anchor, TxID: s.TxID, Height: s.Height, Block: s.Block})
		}
	}
	return found, o, nil
}

// since notes what arrived after the books were made.
func (t *Theft) since(books *ledger.State, o chains.Observations) {
	for _, s := range o.Spends {
		if b, ok := books.Batches.Get(s.Batch); ok && s.Final && s.Outcome == ledger.OutcomePaid {
			t.Paid = append(t.Paid, b.Outflows...)
		}
	}
	p, _ := books.Chain(ledger.Bitcoin)
	for _, in := range o.Inflows {
		w, _ := books.Watched.Get(in.Fact.Chain + "/" + in.Fact.Address)
		if sats, _ := in.Fact.Amount.Uint64(); plan.IsDeposit(books, in.Fact) && !books.Counted(in.Fact.ID) && in.Depth >= p.Final {
			t.Late = append(t.Late, ledger.Claim{Account: w.Account, Sats: sats})
		}
	}
	slices.Sort(t.Paid)
	slices.SortFunc(t.Late, func(a, b ledger.Claim) int {
		return cmp.Or(cmp.Compare(a.Account, b.Account), cmp.Compare(a.Sats, b.Sats))
	})
}

func (g *Guardian) chain(v *ledger.State) (*bitcoin.Chain, error) {
	p, ok := v.Chain(ledger.Bitcoin)
	if !ok {
		return nil, errors.New("the cluster does not use Bitcoin")
	}
	return bitcoin.New(bitcoin.Config{Chain: p, URL: g.Bitcoin, Cookie: g.Cookie})
}

// replace writes a file whole or not at all.
func replace(path string, b []byte) error {
	f, err := os.OpenFile(path+".new", os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(b)
	if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
		return err
	}
	return os.Rename(path+".new", path)
}

func writeJSON(path string, v any) error {
	b, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		return err
	}
	return replace(path, append(b, '\n'))
}

func readJSON(path string, v any) error {
	return userfile.ReadJSON(path, userfile.MaxData, v)
}
