package ledger

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/payouts"
)

const evmToken = "usdt.eth"

// evmWorld is a cluster and a model of Ethereum that knows nothing of the books. Members sign only
// what VerifySpend allows, and attest only what the model has executed.
type evmWorld struct {
	*cluster
	balances map[string]fixed.Int            // by "address/asset"
	history  map[uint64]map[string]fixed.Int // the balances at each height
	nonces   map[string]uint64
	frozen   map[string]bool      // addresses that the token refuses as senders
	signed   map[uint64][]Attempt // by batch
	stolen   []ForeignFact        // the thief's transactions
	paid     map[uint64]int       // how often each outflow was executed
	deposits []string             // the addresses that received ether
	choose   func(count int) int  // picks one of a batch's signed attempts; count means none yet
	lender   wallet
	account  AccountID

	afterMining func() // runs at the end of each block, before it is final
}

// newEVMWorld has a lender who has supplied 100,000 USDT and 5 ETH.
func newEVMWorld(t *testing.T) *evmWorld {
	t.Helper()
	needsRules(t, Rekey.Since())
	w := &evmWorld{
		cluster: newEthers(t, soon).cluster, lender: ethWallet(1),
		balances: map[string]fixed.Int{}, history: map[uint64]map[string]fixed.Int{}, nonces: map[string]uint64{},
		frozen: map[string]bool{}, signed: map[uint64][]Attempt{}, paid: map[uint64]int{},
		choose: func(count int) int { return count - 1 },
	}
	w.gas = w.estimateGas
	w.add(w.vault(address.RoleHot), "eth", etherCore)
	w.add(w.vault(address.RoleGas), "eth", etherCore)
	w.history[w.s.Tips.at(Ethereum).Height] = maps.Clone(w.balances)
	w.account = w.open(w.lender)
	w.receive(w.depositAddress(), evmToken, "100000000000")
	w.receive(w.depositAddress(), "eth", "5000000000000000000")
	w.until("the first deposits are swept", w.idle)
	return w
}

// copy returns an independent world in the same state.
func (w *evmWorld) copy(t *testing.T) *evmWorld {
	c := *w.cluster
	c.t, c.s, c.log, c.emitted = t, w.s.View(), nil, nil
	v := *w
	v.cluster, v.balances, v.history, v.nonces = &c, maps.Clone(w.balances), maps.Clone(w.history), maps.Clone(w.nonces)
	v.frozen, v.signed, v.paid, v.deposits = maps.Clone(w.frozen), maps.Clone(w.signed), maps.Clone(w.paid), slices.Clone(w.deposits)
	c.gas = v.estimateGas
	return &v
}

func (w *evmWorld) estimateGas(ask GasAsk) uint64 {
	if len(ask.Data) == 0 {
		return payouts.TransferGas
	}
	if _, amount := tokenTransfer(ask.Data); w.frozen[ask.From] || w.holds(ask.From, evmToken).Less(amount) {
		return 0
	}
	return 60_000
}

func tokenTransfer(data []byte) (to string, amount fixed.Int) {
	return address.EthereumAddress([20]byte(data[16:36])), must(fixed.FromBytes(bytes.TrimLeft(data[36:], "\x00")))
}

func (w *evmWorld) vault(role string) string {
	v, _ := w.s.Vault(Ethereum, role)
	return v.Address
}

// depositAddress returns the lender's newest address that is registered.
func (w *evmWorld) depositAddress() string {
	return w.s.AllAddressesOf(w.account, Ethereum, PurposeSupply)[0].Address
}

func (w *evmWorld) holds(at, asset string) fixed.Int { return w.balances[at+"/"+asset] }

func (w *evmWorld) add(at, asset string, amount fixed.Int) {
	w.balances[at+"/"+asset] = must(fixed.Add(w.holds(at, asset), amount))
}

func (w *evmWorld) take(at, asset string, amount fixed.Int) {
	w.balances[at+"/"+asset] = must(fixed.Sub(w.holds(at, asset), amount))
}

// receive makes a deposit in the next block.
func (w *evmWorld) receive(at, asset, units string) {
	w.t.Helper()
	w.add(at, asset, n(units))
	if asset == "eth" {
		w.deposits = append(w.deposits, at)
		return
	}
	w.all(KindInflow, InflowFact{
		Chain: Ethereum, ID: fmt.Sprint("deposit", w.s.Height, ":0"), Address: at, Asset: asset, Amount: n(units),
		Height: w.s.Tips.at(Ethereum).Height + 1, Block: "block",
	})
}

// steal takes an amount with the address's next nonce. The address pays for the gas.
func (w *evmWorld) steal(at, asset string, amount fixed.Int) {
	w.take(at, asset, amount)
	w.take(at, "eth", w.holds(at, "eth").Min(fixed.New(1_000_000*gweiCore)))
	w.stolen = append(w.stolen, ForeignFact{
		Chain: Ethereum, Resource: EthereumAnchor(at, w.nonces[at]), TxID: "theft", Height: w.s.Tips.at(Ethereum).Height + 1, Block: "block",
	})
	w.nonces[at]++
}

// withdraw requests a payout to payeeETH, and returns its ID, or 0 if the request was refused.
func (w *evmWorld) withdraw(asset, units string) uint64 {
	maxFee, id := "10000000", w.s.NextOutflow
	if asset == "eth" {
		maxFee = "10000000000000000"
	}
	if w.ask(w.lender, w.payout(address.ActionWithdraw, asset, units, payeeETH, maxFee)) != OK {
		return 0
	}
	return id
}

// signAll signs the newest attempt of every batch that members may sign now.
func (w *evmWorld) signAll() {
	for _, b := range w.payments() {
		a := b.Newest()
		var pays []Payment
		if tx := a.Ethereum; len(tx.Data) > 0 {
			to, amount := tokenTransfer(tx.Data)
			pays = []Payment{{Asset: evmToken, To: to, Amount: amount}}
		} else if !tx.Value.IsZero() {
			pays = []Payment{{Asset: "eth", To: tx.To, Amount: tx.Value}}
		}
		known := slices.ContainsFunc(w.signed[b.ID], func(old Attempt) bool { return old.Body == a.Body })
		if !known && !w.s.Superseded(a) && w.s.VerifySpend(b.ID, a.K, []string{b.Anchor}, pays) == nil && w.s.Unproven(b) == "" {
			w.signed[b.ID] = append(slices.Clone(w.signed[b.ID]), a)
		}
	}
}

// execute mines a transaction if it has its sender's next nonce and the sender can pay for it.
func (w *evmWorld) execute(b Batch, a Attempt) (f FinalFact, mined bool) {
	tx := a.Ethereum
	most := must(fixed.Add(tx.Value, fixed.New(tx.Gas*tx.FeeCap)))
	if tx.Sequence != w.nonces[tx.From] || w.holds(tx.From, "eth").Less(most) {
		return f, false
	}
	w.nonces[tx.From]++
	f = FinalFact{Batch: b.ID, Body: a.Body, Outcome: OutcomePaid, TxID: b.Anchor, Fee: fixed.New(payouts.TransferGas * 2 * gweiCore), Block: "block"}
	asset, to, amount := "eth", tx.To, tx.Value
	if len(tx.Data) > 0 {
		to, amount = tokenTransfer(tx.Data)
		asset, f.Fee = evmToken, fixed.New(60_000*2*gweiCore)
	}
	w.take(tx.From, "eth", f.Fee)
	switch {
	case a.Cancels():
		f.Outcome = OutcomeSelf
	case asset == evmToken && (w.frozen[tx.From] || w.holds(tx.From, asset).Less(amount)):
		f.Outcome = OutcomeReverted
	default:
		w.take(tx.From, asset, amount)
		w.add(to, asset, amount)
		if w.paid[b.Outflows[0]]++; w.paid[b.Outflows[0]] > 1 {
			w.t.Fatalf("outflow %d was paid twice", b.Outflows[0])
		}
	}
	return f, true
}

// step mines and finalizes one block, and lets about a minute pass. Balances are attested both
// before and after the facts about that block.
func (w *evmWorld) step() {
	w.t.Helper()
	w.signAll()
	height := w.s.Tips.at(Ethereum).Height + 1
	var finals []FinalFact
	for _, b := range w.payments() {
		if signed := w.signed[b.ID]; len(signed) > 0 {
			if i := w.choose(len(signed)); i < len(signed) {
				if f, mined := w.execute(b, signed[i]); mined {
					f.Height = height
					finals = append(finals, f)
					w.some(3, KindSpent, SpentFact{Batch: b.ID, Body: f.Body, Height: height, Block: f.Block})
				}
			}
		}
	}
	if w.afterMining != nil {
		w.afterMining()
	}
	w.history[height] = maps.Clone(w.balances)
	w.mine(Ethereum, 1)
	w.tick(30_000)
	w.attestBalances()
	for _, f := range finals {
		w.some(3, KindFinal, f)
	}
	w.attestThefts()
	for _, at := range w.deposits {
		if total, word := w.s.NativeReceived(at, height, w.holds(at, "eth")); word == NativeMore {
			w.all(KindInflow, InflowFact{Chain: Ethereum, ID: NativeID(at, height), Address: at, Asset: "eth", Amount: total, Height: height, Block: "block"})
		}
	}
	w.refreshFees()
	w.tick(20_000)
	w.attestBalances()
	if w.s.Panics.Count > 0 || custodyOf(w.s).Broken() {
		w.t.Fatalf("the ledger panicked: %q, %q", w.s.OutflowsHalt, custodyOf(w.s).BrokenChain(Ethereum))
	}
}

func (w *evmWorld) attestThefts() {
	for _, f := range w.stolen {
		open := w.payments()
		if i := slices.IndexFunc(open, func(b Batch) bool { return b.Anchor == f.Resource }); i >= 0 {
			w.some(3, KindSpent, SpentFact{Batch: open[i].ID, Foreign: true, Height: f.Height, Block: f.Block})
		} else if sender, nonce, retired := payoutsOf(w.s).RetiredNonce(f.Resource); retired && nonce >= w.s.Senders.at(sender).Next {
			w.some(3, KindForeign, f)
		}
	}
}

// attestBalances answers the open solvency checks as plan.AskOf and the adapter do.
func (w *evmWorld) attestBalances() {
	for _, asset := range []string{"eth", evmToken} {
		k := w.s.Solvency.at(asset).Open
		if k == nil {
			continue
		}
		at := func(owner string) fixed.Int { return w.history[k.Height][owner+"/"+asset] }
		f := BalanceFact{Asset: asset, Asked: k.Asked, Height: k.Height, Block: "block", AtGas: at(w.vault(address.RoleGas))}
		if k.Vault != "" {
			f.AtGas = at(k.Vault)
		}
		waiting := slices.Clone(k.At)
		for _, v := range custodyOf(w.s).AllRetiredVaults(Ethereum) {
			waiting = append(waiting, v.Address)
		}
		for _, owner := range waiting {
			if f.Amount = must(fixed.Add(f.Amount, at(owner))); owner != k.Vault {
				f.Waiting = must(fixed.Add(f.Waiting, at(owner)))
			}
		}
		f.Amount = must(fixed.Add(f.Amount, must(fixed.Add(at(w.vault(address.RoleHot)), at(w.vault(address.RoleGas))))))
		w.some(3, KindBalance, f)
	}
}

func (w *evmWorld) steps(count int) {
	w.t.Helper()
	for range count {
		w.step()
	}
}

// until makes steps, at least one, until a condition holds.
func (w *evmWorld) until(what string, holds func() bool) {
	w.t.Helper()
	for range 40 {
		if w.step(); holds() {
			return
		}
	}
	for id, o := range w.s.Outflows.All() {
		w.t.Logf("outflow %d: %s of %s %s from %q to %s is %s", id, o.Kind, o.Gross, o.Asset, o.From, o.To, o.State)
	}
	w.t.Fatalf("it never happened that %s; halts: %q, %q", what, w.s.OutflowsHalt, custodyOf(w.s).HaltOf(evmToken))
}

func (w *evmWorld) idle() bool { return len(w.payments())+w.s.Queue.len()+w.s.Waiting.len() == 0 }

func (w *evmWorld) moved() bool { return !slices.Contains(w.s.Unmoved(), Ethereum) }

// evmDust is more than the ether that is not worth a move at the test's fee rate.
var evmDust = fixed.New(1_000_000 * gweiCore)

func (w *evmWorld) wantRetiredVaultsEmpty() {
	w.t.Helper()
	for _, v := range custodyOf(w.s).AllRetiredVaults(Ethereum) {
		if tokens, wei := w.holds(v.Address, evmToken), w.holds(v.Address, "eth"); !tokens.IsZero() || evmDust.Less(wei) {
			w.t.Errorf("the %s vault of %s still holds %s USDT and %s wei", v.Path.Role, v.Key, tokens, wei)
		}
	}
}

// wantExactBooks fails unless the newest vaults hold exactly what the books place there, and no
// solvency check has found a shortage or a surplus.
func (w *evmWorld) wantExactBooks() {
	w.t.Helper()
	w.steps(2)
	for _, asset := range []string{"eth", evmToken} {
		a, _ := w.s.Asset(asset)
		have, _ := payoutsOf(w.s).RetiredBalance(a, w.s.Tips.at(Ethereum).Height)
		have = must(fixed.Add(have, must(fixed.Add(w.holds(w.vault(address.RoleHot), asset), w.holds(w.vault(address.RoleGas), asset)))))
		if row := w.s.Solvency.at(asset); have != w.s.Books(asset) || row.Halt != "" || row.Good == 0 || !row.Unattributed.IsZero() {
			w.t.Errorf("the vaults hold %s %s and the books %s; solvency: %+v", have, asset, w.s.Books(asset), row)
		}
	}
	if gas := w.vault(address.RoleGas); w.s.Senders.at(gas).Float != w.holds(gas, "eth") {
		w.t.Errorf("the gas vault holds %s, and its float is %s", w.holds(gas, "eth"), w.s.Senders.at(gas).Float)
	}
	w.restart()
}
