package ledger_test

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/accounts"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
	"github.com/coffer-network/coffer/ledger/internal/proofs"
)

// provable is a ledger with a root, and the certificate over it.
func provable(t testing.TB) (c *Cluster, id AccountID, cert Certificate) {
	t.Helper()
	c, _, borrower := Lent(t, func(g *Genesis) { g.Version = 2 }) // a fixed version keeps the vectors stable
	c.Ask(borrower, c.BorrowUSDT("20000000000"))
	for i := range 300 { // neighbours, in its own bucket and elsewhere
		n := scaleID(i)
		LendingOf(c.State).Accounts.Put(n, Account{ID: n, Nonce: 1})
	}
	id = AccountOf(c, borrower)
	near := id[:4] + strings.Repeat("0", 28)
	LendingOf(c.State).Accounts.Put(near, Account{ID: near, Nonce: 1})
	far := id[:4] + strings.Repeat("f", 28)
	LendingOf(c.State).Suspense.Put(far+"/btc", Suspended{Amount: fixed.New(5)})
	LendingOf(c.State).Suspense.Put(id+"/btc", Suspended{Amount: fixed.New(11)})
	p := At(&c.State.Pools, "btc")
	p.Suspended = Must(fixed.Add(p.Suspended, fixed.New(16)))
	LendingOf(c.State).Pools.Put("btc", p)
	c.State.Root, c.State.RootHeight = RootOf(c.State), c.State.Height
	return c, id, c.Certified()
}

func TestProof(t *testing.T) {
	c, id, cert := provable(t)
	genesis := c.State.Genesis.Hash()
	want := map[string]fixed.Int{}
	for pool := range c.State.Pools.All() {
		want[pool] = At(&c.State.Suspense, id+"/"+pool).Amount
	}
	for account := range c.State.Accounts.All() {
		p, err := c.State.Prove(account, cert)
		if err != nil {
			t.Fatal(err)
		}
		got, err := p.Verify(genesis)
		if err != nil {
			t.Fatalf("%s: %v", account, err)
		}
		for _, x := range got.Pools {
			pool := At(&c.State.Pools, x.Pool)
			total := Must(fixed.Add(Must(fixed.MulDivFloor(Must(fixed.Add(pool.SupplyShares, pool.TreasuryShares)), pool.SupplyIndex, fixed.Ray)), pool.Suspended))
			if x.Total != total {
				t.Errorf("%s: total %s, the pool owes %s", x.Pool, x.Total, total)
			}
			if own := Must(fixed.MulDivFloor(LendingOf(c.State).SupplyShares(account, x.Pool), pool.SupplyIndex, fixed.Ray)); x.Supplied != own {
				t.Errorf("%s: %s supplied, the ledger owes %s", x.Pool, x.Supplied, own)
			}
			if account == id && x.Suspended != want[x.Pool] {
				t.Errorf("%s: %s suspended, want %s", x.Pool, x.Suspended, want[x.Pool])
			}
		}
	}
	// What comes after the root changes no proof under it.
	a := At(&c.State.Accounts, id)
	a.Nonce += 7
	LendingOf(c.State).Accounts.Put(id, a)
	LendingOf(c.State).Accounts.Fold()
	if p, err := c.State.Prove(id, cert); err != nil {
		t.Error(err)
	} else if _, err := p.Verify(genesis); err != nil {
		t.Errorf("after a change: %v", err)
	}
	if p, err := c.State.Prove(id[:4]+strings.Repeat("f", 28), cert); err != nil {
		t.Errorf("suspense of a dropped account: %v", err)
	} else if got, err := p.Verify(genesis); err != nil || got.Pools[0].Suspended != fixed.New(5) {
		t.Errorf("suspense of a dropped account: %+v %v", got, err)
	}
	if _, err := c.State.Prove(strings.Repeat("e", 32), cert); !errors.Is(err, ErrNotThere) {
		t.Errorf("nobody's proof: %v", err)
	}
	other := cert
	other.Approval.Root[0]++
	if _, err := c.State.Prove(id, other); !errors.Is(err, ErrNoProof) {
		t.Errorf("another root: %v", err)
	}
}

// Whatever is changed in a proof, it is refused.
func TestProofTampered(t *testing.T) {
	c, id, cert := provable(t)
	whole, err := c.State.Prove(id, cert)
	if err != nil {
		t.Fatal(err)
	}
	if len(whole.Epochs) == 0 || len(whole.Path) < 18 {
		t.Fatalf("%d epochs, %d steps: too little to spoil", len(whole.Epochs), len(whole.Path))
	}
	raw := Marshal(whole)
	genesis := c.State.Genesis.Hash()
	vectors := proofVectors{Genesis: genesis.String(), Proof: hex.EncodeToString(raw), Shows: Must(whole.Verify(genesis)).Pools, Spoilt: map[string]string{}}
	withSums := func(p *AccountProof) *Step {
		for i := range p.Path {
			if len(p.Path[i].Node.Owed) > 0 {
				return &p.Path[i]
			}
		}
		t.Fatal("no step with sums")
		return nil
	}
	for name, spoil := range map[string]func(p *AccountProof){
		"leaf: a lower balance": func(p *AccountProof) {
			a := Must(accounts.Unpack(string(p.Packed)))
			for i := range a.Positions {
				if !a.Positions[i].Supply.IsZero() {
					a.Positions[i].Supply = fixed.New(1)
				}
			}
			p.Packed = accounts.Pack(nil, a)
		},
		"leaf: less suspense":   func(p *AccountProof) { p.Suspended[0].Suspended = fixed.New(10) },
		"leaf: no suspense":     func(p *AccountProof) { p.Suspended = nil },
		"leaf: no row":          func(p *AccountProof) { p.Packed = nil },
		"leaf: no packed row":   func(p *AccountProof) { p.Packed = append(p.Packed, 0) },
		"leaf: another account": func(p *AccountProof) { p.Account = scaleID(0) },
		"path: a hash":          func(p *AccountProof) { p.Path[3].Node.Hash[0]++ },
		"path: a side":          func(p *AccountProof) { p.Path[0].Left = !p.Path[0].Left },
		"path: a step less":     func(p *AccountProof) { p.Path = p.Path[1:] },
		"path: too long":        func(p *AccountProof) { p.Path = append(p.Path, make([]Step, proofs.MaxPath)...) },
		"sum: lower":            func(p *AccountProof) { withSums(p).Node.Owed[0].Suspended = fixed.New(4) },
		"sum: left out":         func(p *AccountProof) { withSums(p).Node.Owed = nil },
		"sum: a pool twice":     func(p *AccountProof) { o := &withSums(p).Node; o.Owed = append(o.Owed, o.Owed[0]) },
		"sum: an overflow": func(p *AccountProof) {
			p.Path[1].Node.Owed = []Owed{{Pool: "btc", Shares: Must(fixed.Parse("340282366920938463463374607431768211455"))}}
		},
		"root: number of leaves": func(p *AccountProof) { p.Accounts-- },
		"root: a total":          func(p *AccountProof) { p.Totals[0].Shares = fixed.New(1) },
		"root: an index":         func(p *AccountProof) { p.Totals[0].Index = fixed.New(1) },
		"root: a pool less":      func(p *AccountProof) { p.Totals = p.Totals[1:] },
		"root: the rest":         func(p *AccountProof) { p.Rest[0]++ },
		"root: of its own":       func(p *AccountProof) { p.Certificate.Approval.Root[0]++ },
		"head":                   func(p *AccountProof) { p.Certificate.Approval.Head[0]++ },
		"height":                 func(p *AccountProof) { p.Certificate.Approval.Height++ },
		"certificate: a signature less": func(p *AccountProof) {
			p.Certificate.Signatures = p.Certificate.Signatures[1:]
		},
		"certificate: one twice": func(p *AccountProof) { p.Certificate.Signatures[1] = p.Certificate.Signatures[0] },
		"certificate: a bad one": func(p *AccountProof) { p.Certificate.Signatures[0].Sig[0]++ },
		"members: of its own":    func(p *AccountProof) { p.Epochs[0].F++ },
		"members: no flip":       func(p *AccountProof) { p.Epochs, p.Flips = nil, nil },
		"members: no proof":      func(p *AccountProof) { p.Flips = nil },
		"members: a bad flip":    func(p *AccountProof) { p.Flips[0].Signatures[0].Sig[0]++ },
		"genesis":                func(p *AccountProof) { p.Genesis.Brand += "x" },
	} {
		var p AccountProof
		if err := Unmarshal(raw, &p); err != nil {
			t.Fatal(err)
		}
		if _, err := p.Verify(genesis); err != nil {
			t.Fatalf("before it is spoilt: %v", err)
		}
		spoil(&p)
		vectors.Spoilt[name] = hex.EncodeToString(Marshal(p))
		if got, err := p.Verify(genesis); err == nil {
			t.Errorf("%s: taken as proof of %+v", name, got)
		}
	}
	if _, err := whole.Verify(Hash{1}); err == nil {
		t.Error("another genesis is taken")
	}
	want := append(Must(json.MarshalIndent(vectors, "", " ")), '\n')
	path := filepath.Join("..", "sdk", "testdata", "proofs.json")
	if *update {
		if err := os.WriteFile(path, want, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := os.ReadFile(path); err != nil || !bytes.Equal(got, want) {
		t.Errorf("%s has other proofs (%v): -update writes it anew", path, err)
	}
}

// proofVectors are for those who verify proofs in another language.
type proofVectors struct {
	Genesis string            `json:"genesis"`
	Proof   string            `json:"proof"`
	Shows   []ProvenPool      `json:"shows"`
	Spoilt  map[string]string `json:"spoilt"`
}

// A root whose leaves do not sum to what the pools say is no proof, even if
// everybody signed it.
func TestProofLeafLeftOut(t *testing.T) {
	c, id, _ := provable(t)
	a := At(&c.State.Accounts, id)
	for i := range a.Positions {
		a.Positions[i].Supply = fixed.New(1)
	}
	LendingOf(c.State).Accounts.Put(id, a)
	c.State.Root = RootOf(c.State)
	p, err := c.State.Prove(id, c.Certified())
	if err != nil {
		t.Fatal(err)
	}
	if _, err := p.Verify(c.State.Genesis.Hash()); err == nil || !strings.Contains(err.Error(), "accounts sum to") {
		t.Errorf("a lowered leaf: %v", err)
	}
}

// An aborted refresh uses its epoch number up, so the next one skips a number.
func TestBooksAndProofsAfterAbortedEpoch(t *testing.T) {
	c := seated(t, func(g *Genesis) { g.Version = 2 }) // a fixed version keeps the vector stable
	id := c.Open(BTCWallet(2))
	c.Deposit(id, "btc", PurposeSupply, "100000000")
	refresh := func(text string) {
		p := seatProposal(ProposeRefresh, Seats{Row: c.State.Epoch().Row()})
		p.Text = text
		c.decide(p, c.members())
		c.wait(10_000)
	}
	refresh("first")
	c.decide(seatProposal(ProposeAbort, Seats{Epoch: c.State.Next.Epoch.Number}), c.members())
	refresh("second")
	c.reshare()
	c.inForce(c.members())
	c.proveTests()
	c.wait(70_000) // over a root

	cert := Certificate{Approval: c.Certified().Approval}
	for _, k := range c.Keys {
		cert.Signatures = append(cert.Signatures, SignApproval(k, cert.Approval))
	}
	books, err := c.State.BooksUnder(cert)
	if err != nil {
		t.Fatal(err)
	}
	if err := books.View().CheckBooks(c.State.Cluster, cert); err != nil {
		t.Errorf("books that all four members approved: %v", err)
	}
	proof, err := c.State.Prove(id, cert)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := proof.Verify(c.State.Cluster); err != nil {
		t.Errorf("a depositor's proof: %v", err)
	}

	want := append(Must(json.MarshalIndent(map[string]string{"genesis": c.State.Cluster.String(), "proof": hex.EncodeToString(Marshal(proof))}, "", " ")), '\n')
	path := filepath.Join("..", "sdk", "testdata", "proof-aborted-epoch.json")
	if *update {
		if err := os.WriteFile(path, want, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := os.ReadFile(path); err != nil || !bytes.Equal(got, want) {
		t.Errorf("%s has another proof (%v): -update writes it again", path, err)
	}
}
