package demo

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/btcsuite/btcd/btcec/v2"
	"github.com/btcsuite/btcd/btcec/v2/schnorr"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/guardian"
	"github.com/coffer-network/coffer/testnet"
	"github.com/coffer-network/coffer/testnet/host"
	"github.com/coffer-network/coffer/testnet/internal/thief"
)

// Insured is the result of the insurance demo.
type Insured struct {
	Result
	ClaimsUnpaid uint64 `json:"claims_unpaid"` // satoshi
	Bore         []Bore `json:"bore"`

	ThievesGainUSD float64 `json:"thieves_gain_usd"` // their loot and claims, less their bonds
}

// Bore holds one party's balance before the theft and after the compensation.
type Bore struct {
	Who  string `json:"who"`
	Had  uint64 `json:"had_sats"`
	Left uint64 `json:"left_sats"`
}

const (
	demoGuardians  = 3
	guardianQuorum = demoGuardians/2 + 1
	bondSats       = oneBTC
	patience       = 3 * time.Second // how long guardians wait for the ledger to explain a spend
	payPerBond     = "1 BTC"
	accompliceUSDT = 1_000 * usdt
	passes         = 5 // of the stolen coins through the accomplice's deposit address
)

// MakeGuardians creates the guardians' keys for the genesis of a new network.
func MakeGuardians(dir string) (keys []string, err error) {
	for i := range demoGuardians {
		key, err := guardian.MakeKey(guardianDir(dir, i))
		if err != nil {
			return nil, err
		}
		keys = append(keys, key)
	}
	slices.Sort(keys)
	return keys, nil
}

func guardianDir(dir string, i int) string { return filepath.Join(dir, "guardian-"+strconv.Itoa(i+1)) }

// theft is one run of the demo.
type theft struct {
	*demo
	out       *Insured
	guardians []*guardian.Guardian
	before    *ledger.State // the first guardian's ledger before the theft
	order     *guardian.Order
	pays      []guardian.Payment
	paidIn    string

	accomplice *person // the thieves' own account
	forged     *forgedNode
	stolenUSD  float64
}

// Theft has three of four operators steal the pools. Guardians then pay the depositors from all operators' bonds.
func Theft(ctx context.Context, n *testnet.Network, say io.Writer) (Insured, error) {
	r := Insured{Bore: []Bore{}}
	d := &theft{demo: newDemo(n, say, &r.Result), out: &r}
	err := d.perform(ctx, d.run)
	return r, err
}

func (d *theft) run(ctx context.Context) error {
	if len(d.Genesis.Params.Guardians) != demoGuardians {
		return errors.New("this network has no guardians: run the insurance demo in a new --dir")
	}
	if err := d.openAccounts(ctx); err != nil {
		return err
	}
	defer func() {
		if d.forged != nil {
			_ = d.forged.Close() // The demo is over.
		}
	}()
	fmt.Fprintln(d.say)
	return d.carryOut(ctx, []demoStep{
		{"bond", ledger.Bitcoin, d.bond},
		{"coverage", "", d.coverage},
		{"theft", ledger.Bitcoin, d.steal},
		{"halt", "", d.halt},
		{"evidence", ledger.Bitcoin, d.evidence},
		{"slash", ledger.Bitcoin, d.slash},
		{"repay", ledger.Bitcoin, d.repayAll},
	})
}

// bond has each operator lock an external bond under their own key.
func (d *theft) bond(ctx context.Context, s *Step) error {
	for i := range d.Nodes {
		key, err := btcec.NewPrivateKey()
		if err != nil {
			return err
		}
		at, err := client.NewControl(d.NodeDir(i)).BondScript(ctx, hex.EncodeToString(schnorr.SerializePubKey(key.PubKey())))
		if err != nil {
			return fmt.Errorf("%s: %w", host.NodeName(i), err)
		}
		txid, err := d.Bitcoin.Fund(ctx, at.Address, bondSats)
		if err != nil {
			return err
		}
		s.TxID = &txid
	}
	if _, err := d.Bitcoin.Mine(ctx, d.finalBlocks()+1); err != nil {
		return err
	}
	s.what = fmt.Sprintf("All %d operators locked %s each as an external bond, which the cluster's keys cannot spend.", len(d.Nodes), payPerBond)
	return host.Poll(ctx, func() (bool, error) {
		b, err := d.follower.Bonds(ctx)
		return err == nil && len(b.External) == len(d.Nodes), nil
	})
}

// coverage waits until deposits and a loan are in the guardians' snapshots.
func (d *theft) coverage(ctx context.Context, s *Step) (err error) {
	if d.accomplice, err = d.person(ctx, (*client.Wallet).SignerETH); err != nil {
		return fmt.Errorf("accomplice: %w", err)
	}
	if _, err := d.fundToken(ctx, d.accomplice, "supply", accompliceUSDT); err != nil {
		return err
	}
	if _, err := d.openLoan(ctx, 10_000*usdt); err != nil {
		return err
	}
	if err := d.leaveDust(ctx); err != nil {
		return err
	}
	b, err := d.follower.Bonds(ctx)
	if err != nil {
		return err
	}
	if b.TheftCoverBps < testnet.TheftCoverBps {
		return fmt.Errorf("the external bonds cover only %d basis points", b.TheftCoverBps)
	}
	if err := d.watch(ctx); err != nil {
		return err
	}
	s.what = fmt.Sprintf("Users deposit and borrow. Thieves would lose bonds worth at least %d.%02d%% of all supply. %d guardians each replay the log, and check it against their own chain nodes and prices.", b.TheftCoverBps/100, b.TheftCoverBps%100, demoGuardians)
	return nil
}

// leaveDust has the thieves' accomplice withdraw all but ten cents, which is too little to pay on Bitcoin.
func (d *theft) leaveDust(ctx context.Context) error {
	in, err := d.credited(ctx, d.accomplice, usdtPool, "supply", strconv.Itoa(accompliceUSDT))
	if err != nil {
		return err
	}
	credited, err := strconv.ParseInt(in.Amount, 10, 64)
	if err != nil {
		return err
	}
	o, err := d.payout(ctx, d.accomplice, address.ActionWithdraw, freshEthereum(), credited-usdt/10)
	if err == nil {
		_, err = d.paid(ctx, o.ID)
	}
	return err
}

// watch sets up the guardians and polls them until their ledgers include the loan.
func (d *theft) watch(ctx context.Context) error {
	for i := range demoGuardians {
		g, err := d.newGuardian(guardianDir(d.Dir, i), ledger.Ethereum)
		if err != nil {
			return err
		}
		d.guardians = append(d.guardians, g)
	}
	now, err := d.follower.Cluster(ctx)
	if err != nil {
		return err
	}
	if err := lookUntil(ctx, d.guardians, func(r guardian.Report) bool { return r.Alarm == "" && r.Height >= now.LogIndex }); err != nil {
		return fmt.Errorf("no checked snapshot: %w", err)
	}
	d.before = d.guardians[0].Books()
	return nil
}

// newGuardian sets up a guardian that watches Bitcoin and some other chains.
func (d *demo) newGuardian(dir string, others ...string) (*guardian.Guardian, error) {
	cookie, rpc := filepath.Join(d.Dir, "guardians.cookie"), d.Bitcoin.RPC()
	if err := os.WriteFile(cookie, []byte(rpc.User+":"+rpc.Password), 0o600); err != nil {
		return nil, err
	}
	s := guardian.Settings{
		Genesis: d.Genesis.Hash(), Bitcoin: rpc.URL, Cookie: cookie, Patience: guardian.Duration(patience),
		Venues: testnet.VenueURLs(d.Prices.URL()), Networks: map[string]string{},
	}
	for _, chain := range others {
		if address.IsFurtherNetwork(chain) {
			s.Networks[chain] = d.ChainURLs()[chain]
			continue
		}
		*map[string]*string{ledger.Ethereum: &s.Ethereum, ledger.Solana: &s.Solana, ledger.ICP: &s.ICP}[chain] = d.ChainURLs()[chain]
	}
	for _, np := range d.Nodes {
		s.Nodes = append(s.Nodes, np.API)
	}
	return guardian.Create(dir, s)
}

// lookUntil polls all guardians once a second until wanted accepts every report.
func lookUntil(ctx context.Context, guardians []*guardian.Guardian, wanted func(guardian.Report) bool) (lacking error) {
	host.Until(ctx, time.Second, func() bool {
		lacking = nil
		for i, g := range guardians {
			if r, err := g.Look(ctx); err != nil || !wanted(r) {
				lacking = errors.Join(fmt.Errorf("guardian %d is at height %d: %s", i+1, r.Height, cmp.Or(r.Alarm, r.Waiting)), err)
			}
		}
		return lacking == nil
	})
	return lacking
}

// steal stops three of four nodes and spends the funds with their combined key shares.
func (d *theft) steal(ctx context.Context, s *Step) error {
	thieves, err := d.conspire()
	if err != nil {
		return err
	}
	own, _ := d.before.AddressOf(d.accomplice.account, ledger.Bitcoin, ledger.PurposeSupply)
	forged, err := thief.ForgeSnapshot(thieves.operators, thieves.passphrase, d.before, own, oneBTC/10)
	if err != nil {
		return err
	}
	if d.forged, err = serveForged(d.Nodes[0].API, forged); err != nil {
		return err
	}
	txid, sats, err := d.takeBitcoin(ctx, thieves, own)
	if err != nil {
		return err
	}
	tokens, err := thieves.Take(ctx, d.before, d.ChainURLs()[ledger.Ethereum], usdtPool, freshEthereum().Hex())
	if err != nil {
		return err
	}
	if _, err := d.Bitcoin.Mine(ctx, d.finalBlocks()+1); err != nil {
		return err
	}
	d.stolenUSD = dollars(d.before, btcPool, fixed.New(uint64(sats))) + dollars(d.before, usdtPool, tokens.Amount)
	s.TxID = &txid
	s.what = fmt.Sprintf("%d operators combine their key shares and steal %s and %s. They pass the bitcoin through their own deposit address %d times, and serve a forged snapshot that credits them with an invented deposit.",
		d.M, readable(sats, 8, "BTC"), readable(tokens.Amount, 6, "USDT"), passes)
	return nil
}

// takeBitcoin steals all coins by way of a deposit address. It returns the first transaction and the loot.
func (d *theft) takeBitcoin(ctx context.Context, thieves conspiracy, own ledger.Watch) (txid string, sats int64, err error) {
	hideout, err := d.freshBitcoin()
	if err != nil {
		return "", 0, err
	}
	tx, err := thieves.TakeBitcoin(d.before, own.Address)
	if err != nil {
		return "", 0, err
	}
	txid = tx.TxHash().String()
	for _, to := range append(slices.Repeat([]string{own.Address}, passes-1), hideout) {
		if _, err := d.Bitcoin.RPC().Send(ctx, tx); err != nil {
			return "", 0, err
		}
		if tx, err = thieves.Pass(d.before, tx, own, to); err != nil {
			return "", 0, err
		}
	}
	_, err = d.Bitcoin.RPC().Send(ctx, tx)
	return txid, tx.TxOut[0].Value, err
}

// halt checks that the one remaining node has no leader, and therefore can neither order nor sign.
func (d *theft) halt(ctx context.Context, s *Step) error {
	last := d.Nodes[len(d.Nodes)-1]
	s.what = "Only " + last.Name + " is still running, so the cluster can neither accept requests nor sign."
	return host.Poll(ctx, func() (bool, error) {
		st, err := last.Client.Status(ctx)
		return err == nil && st.Leader == "", nil
	})
}

// evidence waits until each guardian has found the theft independently, and has one verify another's evidence.
func (d *theft) evidence(ctx context.Context, s *Step) error {
	if err := lookUntil(ctx, d.guardians, func(r guardian.Report) bool { return r.Theft != nil }); err != nil {
		return fmt.Errorf("no theft was found: %w", err)
	}
	if err := d.offerForgery(ctx); err != nil {
		return err
	}
	t, err := d.guardians[1].CheckEvidence(ctx, filepath.Join(guardianDir(d.Dir, 0), "theft.evidence"))
	if err != nil {
		return err
	}
	s.TxID = &t.TxID
	s.what = "Each guardian ignores the forged snapshot, and sees that funds left custody in a transaction that the ledger never planned."
	return nil
}

// offerForgery starts a new guardian, because only one without a copy of the ledger asks for
// snapshots. It must pass over the forged one, although that is the newest and has a valid certificate.
func (d *theft) offerForgery(ctx context.Context) error {
	g, err := d.newGuardian(guardianDir(d.Dir, demoGuardians), ledger.Ethereum)
	if err != nil {
		return err
	}
	r, err := g.Look(ctx)
	if err != nil {
		return fmt.Errorf("new guardian: %w", err)
	}
	if d.forged.downloads.Load() == 0 {
		return errors.New("no guardian downloaded the forged snapshot")
	}
	forged, err := guardian.Books(ctx, d.Nodes[0].API, d.Genesis.Hash())
	if err != nil {
		return fmt.Errorf("the forged snapshot is not certified: %w", err)
	}
	if r.Root == forged.Root || r.NewestRoot == forged.Root {
		return errors.New("a guardian accepted the forged snapshot")
	}
	return nil
}

// slash has the depositors name their payout addresses, and the guardians sign and send the seizure of the bonds.
func (d *theft) slash(ctx context.Context, s *Step) error {
	g := d.guardians[0]
	for _, p := range []*person{d.accomplice, d.lender, d.borrower} {
		to, err := d.freshBitcoin()
		if err != nil {
			return err
		}
		in, err := guardian.Request(g.Books(), p.signer, "", to)
		if err != nil {
			return err
		}
		if _, err := g.TakeRequest(in); err != nil && p != d.accomplice { // Dust may be rejected at once.
			return err
		}
	}
	o, pays, err := g.NewSlash(ctx)
	if err != nil {
		return err
	}
	for _, other := range d.guardians[1:] {
		if _, err := other.Look(ctx); err != nil { // A guardian must look once its notice period has ended.
			return err
		}
		if _, err := other.Sign(ctx, o); err != nil {
			return err
		}
	}
	txid, err := g.Send(ctx, o)
	if err != nil {
		return err
	}
	d.order, d.pays, d.paidIn, s.TxID = o, pays, txid, &txid
	s.what = fmt.Sprintf("The thieves file a claim of ten cents to block the payment, and it is skipped. %d of the %d guardians sign a transaction that seizes all %d bonds.", guardianQuorum, demoGuardians, len(d.Nodes))
	_, err = d.Bitcoin.Mine(ctx, 1)
	return err
}

// repayAll checks on the chain that every depositor received what they were owed.
func (d *theft) repayAll(ctx context.Context, s *Step) error {
	tx, err := d.Bitcoin.RPC().Transaction(ctx, d.paidIn)
	if err != nil {
		return err
	}
	paid := map[ledger.AccountID]uint64{}
	kept := uint64(0)
	for i, p := range d.pays {
		if uint64(tx.TxOut[i].Value) != p.Sats {
			return fmt.Errorf("output %d has %d sats, not %d", i, tx.TxOut[i].Value, p.Sats)
		}
		if p.Account == "" {
			kept = p.Sats
		} else {
			paid[p.Account] = p.Sats
		}
	}
	claims, err := d.guardians[0].Claims()
	if err != nil {
		return err
	}
	for id, name := range map[string]string{d.lender.account: "lender, 60,000 USDT", d.borrower.account: "borrower, 1 BTC less the loan"} {
		d.out.Bore = append(d.out.Bore, Bore{name, claims[id], paid[id]})
	}
	slices.SortFunc(d.out.Bore, func(a, b Bore) int { return cmp.Compare(b.Who, a.Who) })
	for id, sats := range claims {
		if id != d.accomplice.account {
			d.out.ClaimsUnpaid += sats - paid[id]
		}
	}
	// The thieves may yet collect whatever their accomplice is owed.
	d.out.ThievesGainUSD = d.stolenUSD + dollars(d.before, btcPool, fixed.New(claims[d.accomplice.account])) - dollars(d.before, btcPool, fixed.New(uint64(d.M)*bondSats))
	d.out.Bore = append(d.out.Bore, Bore{"bonds of all operators", uint64(len(d.Nodes)) * bondSats, kept})
	s.TxID, s.what = &d.paidIn, fmt.Sprintf("All %d depositors are paid in full. The guardians hold the remaining %s, from which they can return what exceeds the damage, or an innocent operator's bond.", len(paid), readable(kept, 8, "BTC"))
	if d.out.ClaimsUnpaid > 0 {
		return fmt.Errorf("%d sats of claims are unpaid", d.out.ClaimsUnpaid)
	}
	if d.out.ThievesGainUSD > 0 {
		return fmt.Errorf("the thieves gained %s", readableDollars(d.out.ThievesGainUSD))
	}
	return nil
}

func (d *demo) freshBitcoin() (string, error) {
	key, err := btcec.NewPrivateKey()
	if err != nil {
		return "", err
	}
	return address.P2WPKH(address.Regtest, key.PubKey().SerializeCompressed())
}
