package proofs

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/accounts"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// Liability is what the cluster owes in one pool, as a root holds it.
type Liability struct {
	Pool      string    `cbor:"1,keyasint"`
	Decimals  uint8     `cbor:"2,keyasint"`
	Shares    fixed.Int `cbor:"3,keyasint"` // SupplyShares of all accounts
	Treasury  fixed.Int `cbor:"4,keyasint"` // TreasuryShares
	Index     fixed.Int `cbor:"5,keyasint"` // SupplyIndex as of its last accrual, RAY
	Suspended fixed.Int `cbor:"6,keyasint"` // base units
}

// Step is a node beside the path from a leaf to the root.
type Step struct {
	Left bool    `cbor:"1,keyasint"` // it is the left child
	Node SumNode `cbor:"2,keyasint"`
}

// AccountProof shows that an account is among those that a certified root sums
// up (spec: consensus §12). It brings everything but the genesis hash, which the
// reader has to know.
type AccountProof struct {
	Genesis     core.Genesis       `cbor:"1,keyasint"`
	Epochs      []core.Epoch       `cbor:"2,keyasint"` // after the genesis', to that of Certificate
	Flips       []core.Certificate `cbor:"3,keyasint"` // by which each of Epochs came in force
	Certificate core.Certificate   `cbor:"4,keyasint"` // its approval names the root
	Account     core.AccountID     `cbor:"5,keyasint"`
	Packed      []byte             `cbor:"6,keyasint"` // the account's row; empty: only suspense is left
	Suspended   []Owed             `cbor:"7,keyasint"` // its suspense, ascending by pool
	Path        []Step             `cbor:"8,keyasint"` // from the leaf up
	Accounts    uint64             `cbor:"9,keyasint"` // how many there are
	Totals      []Liability        `cbor:"10,keyasint"`
	Rest        core.Hash          `cbor:"11,keyasint"` // of what else the root covers
}

// Commitment is what proofs under the last root are made from.
type Commitment struct {
	Root     core.Hash
	Rows     storage.Rows
	Tree     *Tree
	Accounts uint64
	Totals   []Liability
	Rest     core.Hash
	State    any // the frozen ledger.State under this root
}

func RootHash(accounts core.Hash, totals []Liability, rest core.Hash) core.Hash {
	owed := sha256.Sum256(storage.Marshal(totals))
	b := append([]byte("coffer/root/2"), accounts[:]...)
	return sha256.Sum256(append(append(b, owed[:]...), rest[:]...))
}

// ErrNotThere: the account was not there at the certified root.
var ErrNotThere = errors.New("ledger: the account did not exist at the certified state root")

// Prove returns the part of a proof that leads from an account to the state root.
func (r *Commitment) Prove(id core.AccountID) (p AccountProof, err error) {
	key := accounts.Key(id)
	at := BucketOf(key)
	rows := r.Rows.Copy()
	leaves := bucketLeaves(&rows, r.Tree.Suspended, at)
	i, found := slices.BinarySearchFunc(leaves, key, func(l leaf, k string) int { return strings.Compare(l.key, k) })
	if !found {
		return p, ErrNotThere
	}
	p = AccountProof{
		Account: id, Packed: []byte(leaves[i].packed), Accounts: r.Accounts, Totals: r.Totals, Rest: r.Rest,
	}
	for _, e := range leaves[i].suspended {
		p.Suspended = append(p.Suspended, Owed{Pool: e.Pool, Suspended: e.Amount})
	}
	for nodes := nodesOf(leaves); len(nodes) > 1; i /= 2 {
		if j := i ^ 1; j < len(nodes) {
			p.Path = append(p.Path, Step{Left: j < i, Node: nodes[j]})
		}
		up := nodes[:0]
		for k := 0; k < len(nodes); k += 2 {
			up = append(up, treeOf(slices.Clone(nodes[k:min(k+2, len(nodes))])))
		}
		nodes = up
	}
	for _, heap := range []struct {
		nodes []SumNode
		at    uint16
	}{{r.Tree.blocks[at>>8][:], at & 255}, {r.Tree.Top[:], at >> 8}} {
		for k := 256 + int(heap.at); k > 1; k /= 2 {
			p.Path = append(p.Path, Step{Left: k&1 == 1, Node: heap.nodes[k^1]})
		}
	}
	return p, nil
}

// Proven is what a proof shows.
type Proven struct {
	Account    core.AccountID
	Height     uint64 // of the certified head
	Head       core.Hash
	RootHeight uint64 // whose state the root is of
	Root       core.Hash
	Epoch      uint64
	Signers    int
	Accounts   uint64
	Pools      []ProvenPool // ascending
}

// ProvenPool is in base units, rounded down as the ledger pays.
type ProvenPool struct {
	Pool      string
	Decimals  uint8
	Supplied  fixed.Int // the account's
	Suspended fixed.Int // the account's, to be claimed
	Total     fixed.Int // owed to all accounts and the treasury, suspense included
}

// MaxPath is above any tree's height: 16 and that of a bucket of maxAccounts.
const MaxPath = 16 + 32

// Verify checks everything from the genesis hash that the reader knows down to
// the account. Nothing in the proof is believed. It does not show that no other
// account is hidden, nor what is on a chain.
func (p AccountProof) Verify(genesis core.Hash) (Proven, error) {
	var out Proven
	if got := p.Genesis.Hash(); got != genesis {
		return out, fmt.Errorf("the proof is for genesis %s, expected %s", got, genesis)
	}
	e, err := core.LastEpoch(genesis, append([]core.Epoch{p.Genesis.Epoch}, p.Epochs...), p.Flips)
	if err != nil {
		return out, err
	}
	if err := p.Certificate.Verify(genesis, e); err != nil {
		return out, err
	}
	node, err := p.leaf()
	if err != nil {
		return out, fmt.Errorf("leaf: %w", err)
	}
	mine := node.Owed
	if len(p.Path) > MaxPath {
		return out, fmt.Errorf("the Merkle path has %d steps, but the limit is %d", len(p.Path), MaxPath)
	}
	for i, step := range p.Path {
		if !plain(step.Node.Owed) {
			return out, fmt.Errorf("step %d of the path: the sums are not sorted by pool", i)
		}
		l, r := node, step.Node
		if step.Left {
			l, r = r, l
		}
		if node, err = pair(l, r); err != nil {
			return out, fmt.Errorf("step %d of the path: %w", i, err)
		}
	}
	a := p.Certificate.Approval
	if got := RootHash(AccountsHash(p.Accounts, node), p.Totals, p.Rest); got != a.Root {
		return out, fmt.Errorf("the proof yields state root %s, but the certified root is %s", got, a.Root)
	}
	out = Proven{
		Account: p.Account, Height: a.Height, Head: a.Head, RootHeight: a.RootHeight, Root: a.Root,
		Epoch: a.Epoch, Signers: len(p.Certificate.Signatures), Accounts: p.Accounts,
	}
	for _, t := range p.Totals {
		sum, own := owedIn(node.Owed, t.Pool), owedIn(mine, t.Pool)
		if sum.Shares != t.Shares || sum.Suspended != t.Suspended {
			return Proven{}, fmt.Errorf("%s: the accounts sum to %s shares and %s suspended, but the ledger's totals are %s and %s",
				t.Pool, sum.Shares, sum.Suspended, t.Shares, t.Suspended)
		}
		var c fixed.Calc
		out.Pools = append(out.Pools, ProvenPool{
			Pool: t.Pool, Decimals: t.Decimals, Supplied: c.MulDivFloor(own.Shares, t.Index, fixed.Ray), Suspended: own.Suspended,
			Total: c.Add(c.MulDivFloor(c.Add(t.Shares, t.Treasury), t.Index, fixed.Ray), t.Suspended),
		})
		if c.Err() != nil {
			return Proven{}, fmt.Errorf("%s: %w", t.Pool, c.Err())
		}
	}
	return out, nil
}

// Controllers verifies the proof as Verify does, and returns the wallets in the account's row at the certified root.
func (p AccountProof) Controllers(genesis core.Hash) ([]string, error) {
	a, err := p.Row(genesis)
	return a.Wallets, err
}

// Row verifies the proof as Verify does, and returns the account at the certified root.
func (p AccountProof) Row(genesis core.Hash) (accounts.Account, error) {
	if _, err := p.Verify(genesis); err != nil || len(p.Packed) == 0 {
		return accounts.Account{}, err
	}
	return accounts.Unpack(string(p.Packed))
}

// leaf is computed from the account itself, so that its sums are the account's.
func (p AccountProof) leaf() (SumNode, error) {
	key := accounts.Key(p.Account)
	if !accounts.IsKey(key) {
		return SumNode{}, fmt.Errorf("%q is not an account id", p.Account)
	}
	var positions []accounts.Position
	if len(p.Packed) > 0 {
		a, err := accounts.Unpack(string(p.Packed))
		if err != nil {
			return SumNode{}, err
		}
		positions = a.Positions
	}
	if !plain(p.Suspended) {
		return SumNode{}, errors.New("the suspended deposits are not sorted by pool")
	}
	var susp []Suspense
	for _, o := range p.Suspended {
		susp = append(susp, Suspense{key, o.Pool, o.Suspended})
	}
	return leafNode(key, string(p.Packed), positions, susp)
}

// plain reports whether no other list hashes like this one.
func plain(list []Owed) bool {
	for i, o := range list {
		if len(o.Pool) > storage.MaxKeyBytes || i > 0 && list[i-1].Pool >= o.Pool {
			return false
		}
	}
	return len(list) <= 255
}

func owedIn(list []Owed, pool string) Owed {
	for _, o := range list {
		if o.Pool == pool {
			return o
		}
	}
	return Owed{}
}
