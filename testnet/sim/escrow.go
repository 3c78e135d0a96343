package sim

import (
	"encoding/hex"
	"fmt"
	"maps"
	"slices"

	"github.com/btcsuite/btcd/btcec/v2/schnorr"
	"github.com/decred/dcrd/dcrec/secp256k1/v4"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/escrow"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// This file has the people around escrow loans: borrowers, a liquidator and guardians. Each reads the state of some
// member, which may be behind.

// The terms of all escrow loans. The threshold is close to the limit, so that ordinary price moves reach it.
const (
	escrowAsset     = "usdt.eth"
	escrowLTV       = 6_900
	escrowThreshold = 7_000
	escrowBonus     = 10_800
	escrowRateBps   = 3_000
	escrowQuorum    = 2
	escrowGuardians = 3
)

// escrowWorld is everything outside the cluster that concerns escrow loans.
type escrowWorld struct {
	guardians []*guardian // by key
	loans     []*escrowLoan
	converted map[ledger.Hash][]byte // the simulated chain's form of each valid transaction
}

type guardian struct {
	key    *secp256k1.PrivateKey
	name   string
	silent int // the step until which it signs nothing
}

// escrowLoan is a loan as its borrower signed it, with the auditor's record of it.
type escrowLoan struct {
	id       ledger.AccountID
	client   *client
	request  address.Command
	contract escrow.Contract // as the borrower derives it
	at       string          // its address; empty until the loan is opened
	home     string          // where the borrower sends released coins
	repays   bool
	until    int // the step until which the borrower waits for a repayment to count

	escrowRecord
}

func xOnly(k *secp256k1.PrivateKey) string {
	return hex.EncodeToString(schnorr.SerializePubKey(k.PubKey()))
}

func signEach(k *secp256k1.PrivateKey, digests ...[32]byte) (sigs []escrow.Signature) {
	for _, d := range digests {
		sigs = append(sigs, escrow.Signature(must(schnorr.Sign(k, d[:], schnorr.FastSign())).Serialize()))
	}
	return sigs
}

// offerEscrows enables escrow loans in the genesis.
func (s *sim) offerEscrows() {
	keys := map[string]*secp256k1.PrivateKey{}
	for i := range uint64(escrowGuardians) {
		secret := s.secret("guardian", i)
		key := secp256k1.PrivKeyFromBytes(secret[:])
		keys[xOnly(key)] = key
	}
	p := &s.genesis.Params
	p.EscrowGuardians, p.EscrowQuorum, p.EscrowDebtCap, p.EscrowMaxLoan = slices.Sorted(maps.Keys(keys)), escrowQuorum, 100_000, 10_000
	p.EscrowLTV, p.EscrowLT, p.EscrowBonus, p.EscrowRateBps = escrowLTV, escrowThreshold, escrowBonus, escrowRateBps
	for _, name := range p.EscrowGuardians {
		s.escrows.guardians = append(s.escrows.guardians, &guardian{key: keys[name], name: name})
	}
	s.escrows.converted = map[ledger.Hash][]byte{}
}

// runEscrows is one step of everybody. Once the faults have ended, only guardians and releases continue.
func (s *sim) runEscrows() {
	if !s.cfg.Escrows || s.reference.Epoch().Number == 0 {
		return
	}
	m := s.members[s.rng.IntN(len(s.members))]
	if !m.up || m.state.Epoch().Number == 0 {
		return
	}
	if !s.rest && s.chance(6) {
		s.clients[s.rng.IntN(len(s.clients))].openEscrow(s, m.state)
	}
	for _, g := range s.escrows.guardians {
		g.turn(s, m)
	}
	for _, l := range s.escrows.loans {
		switch e, _ := m.state.Escrows.Get(l.id); {
		case e.Phase == ledger.EscrowClosed && s.chance(10):
			l.release(s, m.state)
		case s.rest || l.at == "":
		case s.chance(0.2): // It is a top-up, or a coin that comes late.
			s.send(l.at, "btc", uint64(s.between(escrow.MinCoin-1, escrow.MinCoin+2)))
		case e.Lent() && l.repays && s.step > l.until && s.chance(5):
			l.repay(s, m.state)
		}
	}
	if !s.rest && s.chance(30) {
		s.liquidateEscrow(m.state)
	}
}

// openEscrow requests an escrow loan at 55 to 70% LTV, which may exceed the limit.
func (c *client) openEscrow(s *sim, v *ledger.State) {
	price, _ := v.Prices.Get("btc")
	sats := uint64(s.between(2_000_000, 8_000_000))
	amount := percentOf(must(fixed.MulDivFloor(fixed.New(sats), price.Low, fixed.New(1e10))), s.between(55, 70))
	to := s.payee(c, escrowAsset)
	_, fee, code := v.Quote(escrowAsset, to.Address, amount)
	if code != ledger.OK {
		return
	}
	c.loans++
	g := v.Grammar()
	cmd := address.Command{
		Action: address.ActionOpenEscrow, Account: address.EscrowID(s.genesis.ClusterName(), c.signer, c.loans), Nonce: c.loans,
		Collateral: g.Amount("btc", fmt.Sprint(sats)), RefundTo: s.payee(c, "btc"), Key: [32]byte(schnorr.SerializePubKey(c.key.PubKey())), Blocks: escrow.MinBlocks,
		Amount: g.Amount(escrowAsset, amount.String()), Pool: escrowAsset, To: to, MaxFee: g.Amount(escrowAsset, fee.String()),
	}
	l := &escrowLoan{id: hex.EncodeToString(cmd.Account[:]), client: c, request: cmd, home: s.payee(c, "btc").Address, repays: s.chance(40)}
	s.escrows.loans = append(s.escrows.loans, l)
	s.submit(c.command(c.text(s, ledger.Account{}, cmd), c.key))
	s.after(s.between(6, 12), func() { l.fund(s, sats) })
}

// fund sends the collateral of a loan that was opened: mostly enough, in one to three coins, and otherwise too little.
func (l *escrowLoan) fund(s *sim, sats uint64) {
	if l.at == "" || s.rest {
		return
	}
	coins := uint64(s.between(1, 3))
	if s.chance(15) {
		sats /= 2
	}
	for range coins {
		s.send(l.at, "btc", (sats+coins-1)/coins)
	}
}

// repay sends half of the loan, or more than all of it.
func (l *escrowLoan) repay(s *sim, v *ledger.State) {
	to, _ := v.AddressOf(l.id, ledger.Ethereum, ledger.PurposeRepay)
	amount, _ := percentOf(l.contract.Terms.Amount, []int{50, 110, 110}[s.rng.IntN(3)]).Uint64()
	s.send(to.Address, escrowAsset, amount)
	l.until = s.step + 200
}

// release spends the coins that have a permit. The borrower repeats it if a reorganization drops the transaction.
func (l *escrowLoan) release(s *sim, v *ledger.State) {
	var coins []escrow.Coin
	var permits []escrow.Signature
	for _, k := range v.CoinsOfEscrow(l.id) {
		if k.Permit != nil && s.unspent(k.Coin) {
			coins, permits = append(coins, k.Coin), append(permits, *k.Permit)
		}
	}
	if len(coins) == 0 {
		return
	}
	spend := must(l.contract.Sweep(escrow.Release, coins, l.home, 8*satPerKVB))
	raw, err := spend.Finish(escrow.Signatures{Borrower: signEach(l.client.key, spend.Digests()...), Cluster: permits})
	if err != nil {
		s.fail("release of escrow %s: %w", l.id, err)
		return
	}
	s.broadcastEscrowSpend(raw)
}

// liquidateEscrow has the richest client liquidate a loan that is listed as at risk, and occasionally any other.
func (s *sim) liquidateEscrow(v *ledger.State) {
	ids := v.EscrowsAtRisk()
	if n := len(s.escrows.loans); n > 0 && s.chance(5) {
		ids = []ledger.AccountID{s.escrows.loans[s.rng.IntN(n)].id}
	}
	if len(ids) == 0 {
		return
	}
	id := ids[s.rng.IntN(len(ids))]
	if c, _ := s.richestIdle(v, escrowAsset, id); c != nil {
		acc, _ := v.Accounts.Get(c.account)
		g := v.Grammar()
		c.request(s, acc, address.Command{
			Action: address.ActionLiquidate, Pool: escrowAsset, Amount: g.MaxAmount(escrowAsset), Borrower: [16]byte(must(hex.DecodeString(id))),
			CollateralPool: "btc", AutoWithdrawTo: s.payee(c, "btc"), MaxFee: g.Amount("btc", "0"),
		}, nil)
	}
}

// turn has a guardian hand its signatures to a member. It often falls silent for a while.
func (g *guardian) turn(s *sim, m *member) {
	if !s.rest && s.chance(0.5) {
		g.silent = s.step + s.between(20, 120)
	}
	if !s.rest && s.step < g.silent || !s.chance(20) {
		return
	}
	for _, l := range s.escrows.loans {
		c := ledger.Cosign{Account: l.id, Guardian: g.name}
		switch e, _ := m.state.Escrows.Get(l.id); {
		case e.Phase == ledger.EscrowWaiting && !slices.Contains(e.Acknowledged, g.name) && len(s.auditor.finalCoins(l)) > 0:
			c.Signatures = signEach(g.key, l.contract.Terms.AckDigest())
		case e.Phase == ledger.EscrowSeized && !e.Collection.SignedBy(g.name) && s.guardiansAccept(l, e.Collection):
			spend := must(l.contract.Collection(e.Collection.Coins, e.Collection.Payee, e.Collection.Sats))
			c.TxID, c.Signatures = spend.TxID(), signEach(g.key, spend.Digests()...)
		default:
			continue
		}
		l.signed = append(l.signed, c)
		m.relaying = append(m.relaying, c)
	}
}

// guardiansAccept checks a collection against the chain and the true price of bitcoin, lowered by 3%.
func (s *sim) guardiansAccept(l *escrowLoan, c *ledger.Collection) bool {
	t := l.contract.Terms
	prices := escrow.Prices{Bitcoin: fixed.New(s.world.price(s, "btc") / 100 * 97), Asset: fixed.New(s.world.price(s, escrowAsset)), Decimals: 6}
	z, err := t.Seize(t.Counted(c.Coins[0], s.auditor.finalCoins(l)), c.Debt, s.btc.Height(), prices)
	return err == nil && c.Sats <= z.Sats && !s.cfg.refusing
}
