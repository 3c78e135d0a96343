package cluster

import (
	"bytes"
	"context"
	"encoding/hex"
	"fmt"
	"math/big"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/common"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/escrow"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/api/client/escrowwallet"
	"github.com/coffer-network/coffer/node/guardian"
	"github.com/coffer-network/coffer/testnet"
	"github.com/coffer-network/coffer/testnet/demo"
)

// escrowDemo shows the four endings of an escrow loan.
func escrowDemo(t *testing.T, rests func()) {
	var r demo.Escrowed
	dir := runDemo(t, "escrow", "Alice repays", rests, &r) // The fallen price stays suspect for a minute.
	var names []string
	for _, s := range r.Steps {
		if names = append(names, s.Name); s.TxID == nil {
			t.Errorf("the step %s has no transaction", s.Name)
		}
	}
	// There are six attempts on each escrow, three with the permit, and six more after the exit height.
	if !r.OK || !slices.Equal(names, []string{"repaid", "liquidated", "theft", "exit"}) || r.RejectedAttempts != 21 {
		t.Errorf("ok %v, steps %v, %d rejected attempts", r.OK, names, r.RejectedAttempts)
	}
	if left := processesOf(t, dir); len(left) > 0 {
		t.Errorf("processes left behind: %v", left)
	}
	noSecrets(t, dir)
}

// escrowNet is a running network with escrow guardians.
type escrowNet struct {
	*change
	net    *testnet.Network
	lender holder
}

// escrowBorrower has one escrow loan, whose account is id.
type escrowBorrower struct {
	holder
	wallet   *client.Wallet
	contract escrow.Contract
}

// escrowsUnderFaults enables escrow loans by vote, and ends two of them after a key rotation. The collection of the
// second waits for honest prices and a quorum of guardians, and then completes despite a crash and a halt.
func escrowsUnderFaults(t *testing.T, rests func()) {
	n := startWithGuardians(t)
	n.offerByVote()
	repaid, liquidated := n.open(5_000, 100_000_000), n.open(28_000, 50_000_000, 30_000_000, 20_000_000)
	n.untilPaid(repaid)
	n.untilPaid(liquidated)

	n.cli(0, "testnet", "price", "BTC", "38000", "--members-only", "--dir", n.dir)
	n.vote([]int{1, 2, 3}, "rekey", "--text", "a leak is suspected")
	n.until("the new keys have signed", func() bool { r := n.status(0).Rotation; return r != nil && r.Proven })
	n.step("the escrows' key is retired")
	n.repayAndRelease(repaid)

	payee := orFail(client.NewWallet(n.lender.Pin()))(t).SignerBTC().ID()
	n.liquidate(liquidated, payee)
	n.guardiansRefuse(liquidated)

	n.vote([]int{1, 2, 3}, "halt", "--text", "payouts are in doubt")
	n.until("payouts are halted", func() bool { return n.status(0).Halted != "" })
	n.oneGuardianSigns(liquidated)
	n.cli(0, "testnet", "stop", "node-4", "--kill", "--dir", n.dir)
	n.cli(0, "testnet", "start", "escrow-guardian-2", "--dir", n.dir)
	n.untilCollected(liquidated, payee)

	n.back(4)
	n.vote([]int{1, 2, 3}, "unhalt", "--text", "the doubt is resolved")
	rests() // Guardians wait for a state root, which comes once a minute.
	n.until("the end of the halt and of the rotation", func() bool {
		st := n.status(3)
		return st.Halted == "" && st.Rotation != nil && st.Rotation.Completed != nil
	})
	n.untilGuardianAgrees()
	noSecrets(t, n.dir)
}

// startWithGuardians creates a network without escrow loans, and resumes it with guardians.
func startWithGuardians(t *testing.T) *escrowNet {
	n := &escrowNet{}
	n.change = depositedIn(t, func(ctx context.Context, dir string) {
		first := startPrimed(t, ctx, binary, dir)
		first.Stop()
		o := first.Options
		o.Escrow = true
		n.net = orFail(testnet.Start(ctx, o))(t)
		t.Cleanup(n.net.Stop)
	})
	n.supplyUSDT()
	return n
}

// supplyUSDT opens the lender's account and sends its deposit.
func (n *escrowNet) supplyUSDT() {
	t := n.t
	w := orFail(client.NewWallet(orFail(client.NewPin(orFail(n.at[0].Cluster(n.ctx))(t)))(t)))(t)
	n.lender = holder{Client: orFail(client.New(n.apis[0], w.Pin()))(t), signer: w.SignerETH()}
	n.lender.id = orFail(n.lender.Open(n.ctx, n.lender.signer))(t).ID
	n.sendUSDT(n.lender, client.Supply, 100_000*oneDollar)
}

func (n *escrowNet) sendUSDT(h holder, purpose string, units int64) {
	asset := orFail(h.AssetNamed(n.ctx, "usdt.eth"))(n.t)
	var to client.Address
	n.until("a deposit address", func() bool { // After a rotation, the client waits for the members' notice.
		var err error
		to, err = h.DepositAddress(n.ctx, h.id, asset, purpose)
		return err == nil
	})
	orFail(n.net.Ethereum.FundToken(n.ctx, common.HexToAddress(to.Pay()), big.NewInt(units)))(n.t)
}

// offerByVote passes the vote that the testnet prints.
func (n *escrowNet) offerByVote() {
	var said strings.Builder
	n.net.Describe(&said)
	settings := n.net.EscrowSettings()
	if orFail(n.at[0].Escrows(n.ctx, "", 1))(n.t).Offered || !strings.Contains(said.String(), "coffer vote param "+strings.Join(settings, " ")) {
		n.t.Fatalf("escrow loans are offered before the vote, or the testnet does not print it:\n%s", &said)
	}
	n.vote([]int{1, 2, 3}, slices.Concat([]string{"param"}, settings, []string{"--text", "offer escrow loans"})...)
	n.until("escrow loans are offered, and the pool has cash", func() bool {
		e, err := n.at[0].Escrows(n.ctx, "", 1)
		a, accountErr := n.lender.Account(n.ctx, n.lender.id)
		return err == nil && e.Offered && accountErr == nil && slices.ContainsFunc(a.Health.Positions, func(p client.Position) bool { return p.Supplied != "0" })
	})
	n.step("escrow loans are offered")
}

// open requests a loan against 1 BTC, which it sends in the given coins.
func (n *escrowNet) open(dollars int, coins ...int64) escrowBorrower {
	t := n.t
	w := orFail(client.NewWallet(n.lender.Pin()))(t)
	b := escrowBorrower{holder: holder{Client: orFail(client.New(n.apis[0], w.Pin()))(t), signer: w.SignerBTC()}, wallet: w}
	a := orFail(b.PrepareEscrow(n.ctx, b.signer.ID(), client.EscrowRequest{
		Collateral: "100000000", Amount: strconv.Itoa(dollars * oneDollar), Pool: "usdt.eth", To: w.SignerETH().ID().Address,
		RefundTo: b.signer.ID().Address, Key: escrowwallet.PublicKey(w.BitcoinKey()), Blocks: escrow.MinBlocks,
	}))(t)
	orFail(b.Submit(n.ctx, b.signer, a))(t)
	b.id = hex.EncodeToString(a.Command.Account[:])
	terms := orFail(b.Escrow(n.ctx, b.id))(t).Terms
	master := w.Pin().Keys[slices.IndexFunc(w.Pin().Keys, func(k client.PinnedKey) bool { return k.Key == terms.KeyID() })]
	b.contract = orFail(escrow.New(terms, orFail(hex.DecodeString(master.MasterPub))(t)))(t)
	for _, sats := range coins {
		orFail(n.net.Bitcoin.Fund(n.ctx, b.contract.Address(), sats))(t)
	}
	orFail(n.net.Bitcoin.Mine(n.ctx, 6))(t)
	return b
}

func (n *escrowNet) untilEscrow(b escrowBorrower, what string, reached func(*client.EscrowDetail) bool) (e *client.EscrowDetail) {
	n.t.Helper()
	n.until(what, func() bool {
		var err error
		e, err = b.Escrow(n.ctx, b.id)
		return err == nil && reached(e)
	})
	n.step(what)
	return e
}

func (n *escrowNet) untilPaid(b escrowBorrower) {
	n.untilEscrow(b, "a loan is paid", func(e *client.EscrowDetail) bool {
		if e.Outflow == 0 {
			return false
		}
		o, err := b.Outflow(n.ctx, e.Outflow)
		return err == nil && o.Paid
	})
}

// repayAndRelease has the escrow's key sign a permit, whose use must halt nothing (rows 11 and 18).
func (n *escrowNet) repayAndRelease(b escrowBorrower) {
	t := n.t
	e := n.untilEscrow(b, "a repayment is quoted", func(e *client.EscrowDetail) bool { return e.Repayment != nil && e.Repayment.Blocked == "" })
	n.sendUSDT(b.holder, client.Repay, orFail(strconv.ParseInt(e.Repayment.Amount, 10, 64))(t))
	coins, permits := n.untilEscrow(b, "the cluster has signed a permit", func(e *client.EscrowDetail) bool { return e.Releasable != "0" }).Permitted()
	release := orFail(b.contract.Sweep(escrow.Release, coins, b.signer.ID().Address, 2_000))(t)
	raw := orFail(release.Finish(escrow.Signatures{Borrower: orFail(escrowwallet.Sign(release, b.wallet.BitcoinKey()))(t), Cluster: permits}))(t)
	orFail(b.BroadcastRelease(n.ctx, raw))(t)
	orFail(n.net.Bitcoin.Mine(n.ctx, 6))(t)
	n.untilEscrow(b, "the release is final", func(e *client.EscrowDetail) bool { return len(e.Coins) == 0 })
	if halted := n.answer(0).Halted; halted != "" {
		t.Fatalf("the release has halted payouts: %s", halted)
	}
}

func (n *escrowNet) liquidate(b escrowBorrower, payee address.CAIP10) {
	n.until("the members trust their false price", func() bool {
		list, err := n.lender.AtRisk(n.ctx, "", 10)
		return err == nil && slices.ContainsFunc(list.Escrows, func(e client.AtRiskEscrow) bool { return e.ID == b.id && e.Quote != nil })
	})
	a := orFail(n.lender.PrepareEscrowLiquidation(n.ctx, n.lender.signer.ID(), n.lender.id, b.id, "usdt.eth", payee.Address))(n.t)
	orFail(n.lender.Submit(n.ctx, n.lender.signer, a))(n.t)
	n.step("the loan is liquidated at the members' false price")
}

// guardiansRefuse waits until every guardian has found the loan healthy at its own price (row 2).
func (n *escrowNet) guardiansRefuse(b escrowBorrower) {
	for _, g := range n.net.EscrowGuardians {
		n.until(g.Name+" refuses", func() bool {
			_, after, _ := strings.Cut(readFile(n.t, g.Proc().LogPath()), "refused: collection")
			return strings.Contains(after, escrow.ErrHealthy.Error())
		})
	}
	n.assertSeized(b, 0)
	n.step("all guardians refuse")
}

// oneGuardianSigns makes the price true while two guardians are silent (row 8). The signature must survive the
// crashes of that guardian and of the node that is asked for it (row 15).
func (n *escrowNet) oneGuardianSigns(b escrowBorrower) {
	n.cli(0, "testnet", "stop", "escrow-guardian-2", "--dir", n.dir)
	n.cli(0, "testnet", "stop", "escrow-guardian-3", "--kill", "--dir", n.dir)
	n.cli(0, "testnet", "price", "BTC", "38000", "--dir", n.dir)
	n.untilEscrow(b, "one guardian has signed", func(e *client.EscrowDetail) bool { return len(e.Collection.Signers) > 0 })
	applied := n.answer(0).Applied
	for _, name := range []string{"escrow-guardian-1", "node-1"} {
		n.cli(0, "testnet", "stop", name, "--kill", "--dir", n.dir)
		n.cli(0, "testnet", "start", name, "--dir", n.dir)
	}
	n.until("node-1 has caught up", func() bool { st := n.status(0); return st.Applied > applied && st.Leader != "" })
	n.assertSeized(b, 1)
}

// assertSeized checks that the collection still waits for guardians, and that Bitcoin has not seen it.
func (n *escrowNet) assertSeized(b escrowBorrower, signers int) {
	n.t.Helper()
	e := orFail(b.Escrow(n.ctx, b.id))(n.t)
	if e.Phase != client.EscrowSeized || len(e.Collection.Signers) != signers || e.Collection.Signed {
		n.t.Fatalf("the escrow is %s with the collection %+v, but should wait with %d signers", e.Phase, e.Collection, signers)
	}
	for _, k := range e.Coins {
		var unspent *struct{}
		txid, _, _ := strings.Cut(k.Outpoint, ":")
		if err := n.net.Bitcoin.RPC().Call(n.ctx, &unspent, "gettxout", txid, 0, true); err != nil || unspent == nil {
			n.t.Fatalf("the coin %s is spent: %v", k.Outpoint, err)
		}
	}
}

// untilCollected checks the final collection on the chain, while a member is down and payouts are halted (row 13).
func (n *escrowNet) untilCollected(b escrowBorrower, payee address.CAIP10) {
	t := n.t
	e := n.untilEscrow(b, "the collection is final", func(e *client.EscrowDetail) bool { return e.Ending == string(ledger.EscrowEndCollected) })
	if n.answer(0).Halted == "" || e.Debt != "0" {
		t.Errorf("the halt has ended, or %s units of debt remain", e.Debt)
	}
	tx := orFail(n.net.Bitcoin.RPC().Transaction(n.ctx, e.Collection.TxID))(t)
	if len(tx.TxIn) != 3 || len(tx.TxOut) != 2 {
		t.Fatalf("the collection has %d inputs and %d outputs", len(tx.TxIn), len(tx.TxOut))
	}
	// 28,000 USDT and 8% are 0.7958 BTC at $38,000. Each block since the opening may have added interest.
	const principalSats = 79_578_947
	interest := int64(principalSats * e.FixedRate * (e.Collection.Height - e.Terms.Opened) / (10_000 * escrow.BlocksPerYear))
	seized := tx.TxOut[0].Value
	if seized < principalSats || seized > principalSats+interest+1 || seized+tx.TxOut[1].Value != 100_000_000-int64(b.contract.Terms.CollectionFee(3)) {
		t.Errorf("the collection pays %d and %d sat", seized, tx.TxOut[1].Value)
	}
	for i, to := range []address.CAIP10{payee, b.signer.ID()} {
		if !bytes.Equal(tx.TxOut[i].PkScript, orFail(address.ScriptOf(to.Network(), to.Address))(t)) {
			t.Errorf("output %d does not pay %s", i, to.Address)
		}
	}
}

// untilGuardianAgrees waits until a guardian has a sound snapshot in which both loans have ended (row 18).
func (n *escrowNet) untilGuardianAgrees() {
	g, applied := orFail(guardian.Open(filepath.Join(n.dir, "escrow-guardian-3")))(n.t), n.answer(0).Applied
	var last string
	n.until("a guardian's sound snapshot", func() bool {
		time.Sleep(time.Second)
		r, err := g.Look(n.ctx)
		if now := fmt.Sprintf("height %d, alarm %q, waiting %q, error %v", r.Height, r.Alarm, r.Waiting, err); now != last {
			n.step("the guardian reports " + now)
			last = now
		}
		if r.Theft != nil {
			n.t.Fatalf("the guardian has found a theft: %s", r.Theft)
		}
		return err == nil && r.Alarm == "" && r.Height >= applied
	})
}
