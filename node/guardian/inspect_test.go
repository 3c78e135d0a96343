package guardian

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/btcsuite/btcd/btcec/v2/ecdsa"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/plan/plantest"
)

const (
	vigilBitcoinPayee  = "bcrt1qw508d6qejxtdg4y5r3zarvary0c5xw7kygt080"
	vigilEthereumPayee = "0xe7f1725E7734CE288F8367e1Bb143E90bb3F0512"
	vigilICPPayee      = "k2t6j-2nvnp-4zjm3-25dtz-6xhaa-c7boj-5gayf-oj3xs-i43lp-teztq-6ae"
)

// stealCoin spends the Bitcoin deposit in a final transaction.
func (w *vigil) stealCoin() {
	w.chains[ledger.Bitcoin].Foreign(w.coin)
	w.mine()
}

// pay signs and mines the transaction of a batch on Bitcoin or Ethereum.
func (w *vigil) pay(b ledger.Batch) {
	w.t.Helper()
	c := w.chains[b.Chain]
	u, err := c.Build(b.Newest())
	if err != nil {
		w.t.Fatal(err)
	}
	var signatures []chains.Signature
	for _, in := range u.Inputs {
		compact := ecdsa.SignCompact(w.PrivateKey(in.Path), in.Digest[:], true)
		signatures = append(signatures, chains.Signature{RecID: compact[0] - 31, R: [32]byte(compact[1:33]), S: [32]byte(compact[33:])})
	}
	raw, err := c.Finish(u, signatures)
	if err == nil {
		err = c.Broadcast(w.t.Context(), raw.Bytes)
	}
	if err != nil {
		w.t.Fatal(err)
	}
	w.mine()
}

// evidenceFile writes evidence as another guardian, or a forger, would publish it.
func (w *vigil) evidenceFile(t Theft) string {
	w.t.Helper()
	line, err := json.Marshal(t)
	if err != nil {
		w.t.Fatal(err)
	}
	file := filepath.Join(w.t.TempDir(), theftFile)
	if err := os.WriteFile(file, append(line, "\nany snapshot"...), 0o600); err != nil {
		w.t.Fatal(err)
	}
	return file
}

func TestTheftIsFoundOnEveryChain(t *testing.T) {
	all := func(asset string) func(*vigil) {
		return func(w *vigil) { w.rob(asset, w.View().Books(asset)) }
	}
	for name, c := range map[string]struct {
		chain, reason string
		steal         func(*vigil)
	}{
		"bitcoin":               {ledger.Bitcoin, "did not plan", (*vigil).stealCoin},
		"ether without a nonce": {ledger.Ethereum, "of eth are missing", all("eth")},
		"sol without a marker":  {ledger.Solana, "of sol are missing", all("sol")},
		"one unit of icp":       {ledger.ICP, "1 base units of icp", func(w *vigil) { w.rob("icp", fixed.New(1)) }},
		"an ethereum nonce": {ledger.Ethereum, "did not plan", func(w *vigil) {
			w.chains[ledger.Ethereum].Foreign(w.hot(ledger.Ethereum) + ":0")
			w.mine()
		}},
		"an icp number": {ledger.ICP, "did not plan", func(w *vigil) {
			w.chains[ledger.ICP].spends = []chains.SeenSpend{{Anchor: w.hot(ledger.ICP) + ":77", Foreign: true, Final: true, TxID: "9"}}
		}},
	} {
		t.Run(name, func(t *testing.T) {
			w := newVigil(t)
			c.steal(w)
			if theft := w.expectTheft(c.reason); theft.Chain != c.chain || theft.Late != nil {
				t.Errorf("evidence: %+v", theft)
			}
		})
	}
}

func TestOutagesAndSeizuresAreUnproven(t *testing.T) {
	w := newVigil(t)
	for _, c := range w.chains {
		c.watchFails = chains.ErrTransport
		w.expectUnproven("unreachable")
		c.watchFails = nil
	}
	w.chains[ledger.Solana].custodyFails = chains.ErrEndpoint
	w.expectUnproven("implausible")
	w.chains[ledger.Solana].custodyFails = nil
	for _, token := range []string{"usdt.eth", "usdc.sol", "usdc.icp"} {
		a, _ := w.View().Asset(token)
		w.rob(token, fixed.New(1))
		w.expectUnproven("issuer")
		w.chains[a.Chain].Deposit(w.hot(a.Chain), token, fixed.New(1))
		w.mine()
		w.expect(verdictSound, "")
	}
}

func TestLaggingChainNodeShowsNoShortage(t *testing.T) {
	w := newVigil(t)
	w.Mine(ledger.ICP, 100)
	w.refresh()
	w.Deposit(w.account, "icp", ledger.PurposeSupply, vigilDeposit)
	w.Settle()
	w.Settle()
	w.Tick(2 * time.Minute)
	w.deliverLog()
	if w.expect(verdictUnproven, "is behind"); len(w.g.inspected.losses) > 0 {
		t.Errorf("a deposit above the node's tip is missing: %v", w.g.inspected.losses)
	}
}

func TestAStalledBitcoinNodeRaisesAnAlarm(t *testing.T) {
	w := newVigil(t)
	w.Mine(ledger.Bitcoin, 100)
	w.deliverLog()
	w.expectUnproven("is behind")
	w.stealCoin()
	w.Mine(ledger.Bitcoin, 100) // Thieves gain nothing by attesting a false height.
	w.deliverLog()
	w.expectTheft(w.coin)
}

func TestFloatsAndGiftsAreNoLoss(t *testing.T) {
	w := newVigil(t)
	w.chains[ledger.Ethereum].Deposit(w.hot(ledger.Ethereum), "eth", fixed.New(1e18))
	w.mine()
	w.expect(verdictSound, "")
	w.rob("eth", fixed.New(25e17))
	w.rob("sol", fixed.New(9*vigilDeposit))
	w.expect(verdictSound, "")
}

func TestExcusesKeepALossUnproven(t *testing.T) {
	w := newVigil(t)
	btc := w.chains[ledger.Bitcoin]
	btc.Foreign(w.coin)
	btc.Mine(1)
	w.expectUnproven("not final")
	w.mine()
	w.excuse = "unknown rules"
	w.expectUnproven("unknown rules")
	w.excuse, btc.forked = "", true
	w.expectUnproven("beyond finality")
	btc.forked = false
	w.Quench()
	w.deliverLog()
	w.expectUnproven("disaster recovery")
	w.g.replayed, w.chains[ledger.Solana].watchFails = nil, chains.ErrTransport
	w.expect(verdictTheft, w.coin) // An outage of one chain hides no theft on another.
}

func TestWithheldLogWithdrawsEvidence(t *testing.T) {
	for asset, payee := range map[string]string{"btc": vigilBitcoinPayee, "usdt.eth": vigilEthereumPayee, "icp": vigilICPPayee} {
		t.Run(asset, func(t *testing.T) {
			w := newVigil(t)
			if b := w.withdraw(asset, payee, 20_000_000); asset == "icp" {
				w.rob(asset, fixed.New(20_000_000))
			} else {
				w.pay(b)
			}
			w.expectTheft("")
			w.expectRefusal("cannot be signed before")
			w.elapse()
			w.expectRefusal("since its notice period ended")
			w.deliverLog()
			w.expect(verdictSound, "")
			w.expectRefusal("has not found a theft")
		})
	}
}

// The guardian's snapshot still has the coin and the nonce, while the replayed state has settled them.
func TestSettledPayoutsAreNoLoss(t *testing.T) {
	w := newVigil(t)
	for asset, payee := range map[string]string{"btc": vigilBitcoinPayee, "usdt.eth": vigilEthereumPayee} {
		b := w.withdraw(asset, payee, 20_000_000)
		w.pay(b)
		w.Settle()
		w.mine()
		w.deliverLog()
		w.expect(verdictSound, "")
		if spend := w.spendOf(b.Chain, b.Anchor); spend.Outcome != ledger.OutcomePaid {
			t.Errorf("the payout of %s is observed as %+v", asset, spend)
		}
	}
}

func TestLagOfABusyClusterIsNeverATheft(t *testing.T) {
	for _, lag := range []int{1, 3} {
		w := newVigil(t)
		states := []*ledger.State{w.View()}
		for round := range 6 {
			w.withdraw("icp", vigilICPPayee, 1_000_000)
			w.rob("icp", fixed.New(1_000_000))
			w.attestHeights()
			states = append(states, w.View())
			w.g.replayed = states[max(round+1-lag, 0)]
			w.g.Patience = Duration(time.Duration(lag) * 70 * time.Minute)
			w.expect(verdictUnproven, "of icp are missing")
			w.elapse()
		}
	}
}

func TestPayoutsDoNotHideALargerTheft(t *testing.T) {
	w := newVigil(t)
	w.rob("icp", fixed.New(5_000_000))
	w.g.Patience = Duration(6 * time.Hour)
	for range 6 {
		w.expect(verdictUnproven, "of icp are missing")
		w.elapse()
		w.withdraw("icp", vigilICPPayee, 1_000_000)
		w.rob("icp", fixed.New(1_000_000))
		w.attestHeights()
		w.deliverLog()
	}
	w.expect(verdictTheft, "of icp are missing")
}

func TestTheftThatMembersAttestIsStillFound(t *testing.T) {
	for _, inSnapshot := range []bool{true, false} {
		w := newVigil(t)
		if !inSnapshot {
			w.depositCoin()
		}
		w.stealCoin()
		w.Say(ledger.KindForeign, ledger.ForeignFact{Chain: ledger.Bitcoin, Resource: w.coin, TxID: "thief", Height: 140, Block: "block"})
		if w.deliverLog(); w.View().Unspent(w.coin) {
			t.Fatal("the ledger still has the stolen coin")
		}
		w.expectTheft(w.coin)
	}
}

func TestLeakedRetiredKeysAreNoLoss(t *testing.T) {
	c := plantest.Running(t, func(g *ledger.Genesis) { g.Version = ledger.NewestRules })
	retired, _ := c.State.Vault(ledger.Ethereum, address.RoleHot)
	before := c.State.Frozen()
	c.Rekey()
	current, _ := c.State.Vault(ledger.Ethereum, address.RoleHot)
	s := survey{chain: ledger.Ethereum, books: before, state: c.State}
	for _, vault := range []ledger.Watch{retired, current} {
		s.seen.Spends = append(s.seen.Spends, chains.SeenSpend{Anchor: vault.Address + ":0", Foreign: true, Final: true})
	}
	if s.findSpends(s.view()); len(s.losses) != 1 || s.losses[0].Coin != current.Address+":0" {
		t.Errorf("losses: %v", s.losses)
	}
	// Thieves cannot excuse a theft by retiring the keys afterwards.
	s.losses = []loss{{Theft: Theft{Asset: "usdt.eth"}}}
	if s.findSpends(s.view()); len(s.losses) != 3 {
		t.Errorf("losses beside a shortage: %v", s.losses)
	}
}

func TestSlashNeedsNoticeAndALaterLook(t *testing.T) {
	w := newVigil(t)
	w.rob("icp", fixed.New(1_000))
	w.expectTheft("missing")
	w.expectRefusal("cannot be signed before")
	w.elapse()
	w.expectRefusal("since its notice period ended")
	w.chains[ledger.ICP].watchFails = chains.ErrTransport
	w.expect(verdictTheft, "missing") // An outage withdraws nothing, and upholds nothing.
	w.expectRefusal("could not confirm")
	w.chains[ledger.ICP].watchFails, w.excuse = nil, "unknown rules"
	w.expect(verdictTheft, "missing")
	w.expectRefusal("could not confirm")
	w.excuse = ""
	w.expect(verdictTheft, "missing")
	w.expectRefusal("")

	if err := w.g.sealEvidence(); err != nil {
		t.Fatal(err)
	}
	w.chains[ledger.ICP].Deposit(w.hot(ledger.ICP), "icp", fixed.New(1_000))
	w.mine()
	w.expect(verdictTheft, "missing") // The guardian has signed, so its snapshot must stay.
}

func TestJudgementIsNotWithdrawn(t *testing.T) {
	w := newVigil(t)
	if err := w.g.Judge("the keys are lost"); err != nil {
		t.Fatal(err)
	}
	w.expect(verdictTheft, "the keys are lost")
	w.expectRefusal("cannot be signed before")
	w.elapse()
	w.expect(verdictTheft, "the keys are lost")
	w.expectRefusal("")
}

// A file in the format of release 0.3.0 opens, but its time starts no notice period.
func TestCopiedEvidenceIsNotBelieved(t *testing.T) {
	w := newVigil(t)
	copyIn := func() {
		line := `{"coin":"` + w.coin + `","txid":"t","height":1,"block":"b","found":"2020-01-01T00:00:00Z","paid":[1],"late":[{"Account":"a","Sats":5}]}`
		if err := os.WriteFile(w.g.at(theftFile), []byte(line+"\nany snapshot"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	copyIn()
	w.expectRefusal("has not checked the evidence")
	w.expect(verdictSound, "")
	w.stealCoin()
	copyIn()
	w.expect(verdictTheft, w.coin)
	w.expectRefusal("cannot be signed before")
	w.elapse()
	w.expect(verdictTheft, w.coin)
	w.expectRefusal("")
}

func TestCheckEvidenceDecidesByItself(t *testing.T) {
	w := newVigil(t)
	check := func(hint Theft, refusal string) *Theft {
		t.Helper()
		hint.Found = w.g.now().AddDate(-1, 0, 0)
		hint.Late, hint.Paid = []ledger.Claim{{Account: w.account, Sats: 1e11}}, []uint64{1}
		theft, err := w.g.CheckEvidence(t.Context(), w.evidenceFile(hint))
		if (err == nil) != (refusal == "") || err != nil && !strings.Contains(err.Error(), refusal) {
			t.Fatalf("check of %s: %v, want %q", hint, err, refusal)
		}
		return theft
	}
	// The test delivers the log, to a guardian that is running.
	w.g.Nodes, w.g.audit.HadLog = nil, true
	w.g.clock = func() time.Time { return ledgerTime(w.g.latest()) }
	payout := w.withdraw("btc", vigilBitcoinPayee, 20_000_000)
	w.pay(payout)
	check(Theft{Coin: payout.Anchor}, "may still explain it")
	w.deliverLog()
	check(Theft{Coin: payout.Anchor}, "no such loss")
	check(Theft{Coin: payout.Anchor, Told: true}, "no such loss")
	check(Theft{Judged: "trust me"}, "cannot be verified")

	shortage := Theft{Chain: ledger.Solana, Asset: "sol", Missing: "1"}
	w.rob("sol", w.View().Books("sol"))
	w.rob("usdc.sol", fixed.New(1))
	w.attestHeights()
	w.deliverLog()
	theft := check(shortage, "")
	if pool, _ := w.View().Pools.Get("sol"); theft.Missing != pool.Cash.String() || theft.Late != nil || theft.Paid != nil || theft.Found.Before(w.g.now().AddDate(0, -1, 0)) {
		t.Errorf("the file was believed: %+v", theft)
	}
	w.expectRefusal("has not found a theft")
	check(Theft{Chain: ledger.Solana, Asset: "usdc.sol"}, "issuer")
	w.chains[ledger.Solana].watchFails = chains.ErrTransport
	check(shortage, "cannot confirm")
	delete(w.g.injected, ledger.Solana)
	check(shortage, "no node for its chain")
}

// A pruned Solana node, for example, cannot show the transaction of a payout that was made.
func TestAPayoutThatNoNodeShowsIsNeverATheft(t *testing.T) {
	w := newVigil(t)
	w.withdraw("icp", vigilICPPayee, 20_000_000)
	w.rob("icp", fixed.New(20_000_000))
	w.Tick(payoutOverdue)
	w.attestHeights()
	w.deliverLog()
	w.expectUnproven("overdue payouts")

	w.withdraw("icp", vigilICPPayee, 1_000_000) // It is paid before the guardian has read of it.
	w.rob("icp", fixed.New(1_000_000))
	w.expect(verdictUnproven, "may still explain it")
	w.attestHeights()
	w.deliverLog()
	w.expectUnproven("overdue payouts")

	w.rob("icp", fixed.New(5_000_000))
	w.expectTheft("of icp are missing")
}
