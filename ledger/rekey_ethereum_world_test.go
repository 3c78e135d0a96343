package ledger_test

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
	"github.com/coffer-network/coffer/ledger/internal/payouts"
)

const evmToken = "usdt.eth"

// evmWorld is a cluster and a model of Ethereum that is independent of the ledger. Members sign only what
// VerifySpend allows, and attest only what the model has executed.
type evmWorld struct {
	*Cluster
	balances map[string]fixed.Int            // by "address/asset"
	history  map[uint64]map[string]fixed.Int // the balances at each height
	nonces   map[string]uint64
	frozen   map[string]bool      // addresses that the token refuses as senders
	signed   map[uint64][]Attempt // by batch
	stolen   []ForeignFact        // the thief's transactions
	paid     map[uint64]int       // how often each outflow was executed
	deposits []string             // the addresses that received ether
	choose   func(count int) int  // picks one of a batch's signed attempts; count means none yet
	lender   Wallet
	account  AccountID

	afterMining func() // runs at the end of each block, before it is final
}

// newEVMWorld has a lender who has supplied 100,000 USDT and 5 ETH.
func newEVMWorld(t *testing.T) *evmWorld {
	t.Helper()
	NeedsRules(t, Rekey.Since())
	w := &evmWorld{
		Cluster: NewEthers(t, Soon).Cluster, lender: ETHWallet(1),
		balances: map[string]fixed.Int{}, history: map[uint64]map[string]fixed.Int{}, nonces: map[string]uint64{},
		frozen: map[string]bool{}, signed: map[uint64][]Attempt{}, paid: map[uint64]int{},
		choose: func(count int) int { return count - 1 },
	}
	w.Gas = w.estimateGas
	w.add(w.vault(address.RoleHot), "eth", TenEther)
	w.add(w.vault(address.RoleGas), "eth", TenEther)
	w.history[At(&w.State.Tips, Ethereum).Height] = maps.Clone(w.balances)
	w.account = w.Open(w.lender)
	w.receive(w.depositAddress(), evmToken, "100000000000")
	w.receive(w.depositAddress(), "eth", "5000000000000000000")
	w.until("the first deposits are swept", w.idle)
	return w
}

// copy returns an independent world in the same state.
func (w *evmWorld) copy(t *testing.T) *evmWorld {
	c := *w.Cluster
	c.T, c.State, c.Log, c.Emitted = t, w.State.View(), nil, nil
	v := *w
	v.Cluster, v.balances, v.history, v.nonces = &c, maps.Clone(w.balances), maps.Clone(w.history), maps.Clone(w.nonces)
	v.frozen, v.signed, v.paid, v.deposits = maps.Clone(w.frozen), maps.Clone(w.signed), maps.Clone(w.paid), slices.Clone(w.deposits)
	c.Gas = v.estimateGas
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
	return address.EthereumAddress([20]byte(data[16:36])), Must(fixed.FromBytes(bytes.TrimLeft(data[36:], "\x00")))
}

func (w *evmWorld) vault(role string) string {
	v, _ := w.State.Vault(Ethereum, role)
	return v.Address
}

// depositAddress returns the lender's newest address that is registered.
func (w *evmWorld) depositAddress() string {
	return w.State.AllAddressesOf(w.account, Ethereum, PurposeSupply)[0].Address
}

func (w *evmWorld) holds(at, asset string) fixed.Int { return w.balances[at+"/"+asset] }

func (w *evmWorld) add(at, asset string, amount fixed.Int) {
	w.balances[at+"/"+asset] = Must(fixed.Add(w.holds(at, asset), amount))
}

func (w *evmWorld) take(at, asset string, amount fixed.Int) {
	w.balances[at+"/"+asset] = Must(fixed.Sub(w.holds(at, asset), amount))
}

// receive makes a deposit in the next block.
func (w *evmWorld) receive(at, asset, units string) {
	w.T.Helper()
	w.add(at, asset, Num(units))
	if asset == "eth" {
		w.deposits = append(w.deposits, at)
		return
	}
	w.All(KindInflow, InflowFact{
		Chain: Ethereum, ID: fmt.Sprint("deposit", w.State.Height, ":0"), Address: at, Asset: asset, Amount: Num(units),
		Height: At(&w.State.Tips, Ethereum).Height + 1, Block: "block",
	})
}

// steal takes an amount with the address's next nonce. The address pays for the gas.
func (w *evmWorld) steal(at, asset string, amount fixed.Int) {
	w.take(at, asset, amount)
	w.take(at, "eth", w.holds(at, "eth").Min(fixed.New(1_000_000*Gwei)))
	w.stolen = append(w.stolen, ForeignFact{
		Chain: Ethereum, Resource: EthereumAnchor(at, w.nonces[at]), TxID: "theft", Height: At(&w.State.Tips, Ethereum).Height + 1, Block: "block",
	})
	w.nonces[at]++
}

// withdraw requests a payout to PayeeETH, and returns its ID, or 0 if the request was refused.
func (w *evmWorld) withdraw(asset, units string) uint64 {
	maxFee, id := "10000000", w.State.NextOutflow
	if asset == "eth" {
		maxFee = "10000000000000000"
	}
	if w.Ask(w.lender, w.Payout(address.ActionWithdraw, asset, units, PayeeETH, maxFee)) != OK {
		return 0
	}
	return id
}

// signAll signs the newest attempt of every batch that members may sign now.
func (w *evmWorld) signAll() {
	for _, b := range w.Payments() {
		a := b.Newest()
		var pays []Payment
		if tx := a.Ethereum; len(tx.Data) > 0 {
			to, amount := tokenTransfer(tx.Data)
			pays = []Payment{{Asset: evmToken, To: to, Amount: amount}}
		} else if !tx.Value.IsZero() {
			pays = []Payment{{Asset: "eth", To: tx.To, Amount: tx.Value}}
		}
		known := slices.ContainsFunc(w.signed[b.ID], func(old Attempt) bool { return old.Body == a.Body })
		if !known && !w.State.Superseded(a) && w.State.VerifySpend(b.ID, a.K, []string{b.Anchor}, pays) == nil && w.State.Unproven(b) == "" {
			w.signed[b.ID] = append(slices.Clone(w.signed[b.ID]), a)
		}
	}
}

// execute mines a transaction if it has its sender's next nonce and the sender can pay for it.
func (w *evmWorld) execute(b Batch, a Attempt) (f FinalFact, mined bool) {
	tx := a.Ethereum
	most := Must(fixed.Add(tx.Value, fixed.New(tx.Gas*tx.FeeCap)))
	if tx.Sequence != w.nonces[tx.From] || w.holds(tx.From, "eth").Less(most) {
		return f, false
	}
	w.nonces[tx.From]++
	f = FinalFact{Batch: b.ID, Body: a.Body, Outcome: OutcomePaid, TxID: b.Anchor, Fee: fixed.New(payouts.TransferGas * 2 * Gwei), Block: "block"}
	asset, to, amount := "eth", tx.To, tx.Value
	if len(tx.Data) > 0 {
		to, amount = tokenTransfer(tx.Data)
		asset, f.Fee = evmToken, fixed.New(60_000*2*Gwei)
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
			w.T.Fatalf("outflow %d was paid twice", b.Outflows[0])
		}
	}
	return f, true
}

// step mines and finalizes one block, and lets about a minute pass. Balances are attested both
// before and after the facts about that block.
func (w *evmWorld) step() {
	w.T.Helper()
	w.signAll()
	height := At(&w.State.Tips, Ethereum).Height + 1
	var finals []FinalFact
	for _, b := range w.Payments() {
		if signed := w.signed[b.ID]; len(signed) > 0 {
			if i := w.choose(len(signed)); i < len(signed) {
				if f, mined := w.execute(b, signed[i]); mined {
					f.Height = height
					finals = append(finals, f)
					w.Some(3, KindSpent, SpentFact{Batch: b.ID, Body: f.Body, Height: height, Block: f.Block})
				}
			}
		}
	}
	if w.afterMining != nil {
		w.afterMining()
	}
	w.history[height] = maps.Clone(w.balances)
	w.Mine(Ethereum, 1)
	w.Tick(30_000)
	w.attestBalances()
	for _, f := range finals {
		w.Some(3, KindFinal, f)
	}
	w.attestThefts()
	for _, at := range w.deposits {
		if f, word := EtherFact(w.State, Ethereum, at, height, "block", w.holds(at, "eth")); word == NativeMore {
			w.All(KindInflow, f)
		}
	}
	w.RefreshFees()
	w.Tick(20_000)
	w.attestBalances()
	if w.State.Panics.Count > 0 || CustodyOf(w.State).Broken() {
		w.T.Fatalf("the ledger panicked: %q, %q", w.State.OutflowsHalt, CustodyOf(w.State).BrokenChain(Ethereum))
	}
}

func (w *evmWorld) attestThefts() {
	for _, f := range w.stolen {
		open := w.Payments()
		if i := slices.IndexFunc(open, func(b Batch) bool { return b.Anchor == f.Resource }); i >= 0 {
			w.Some(3, KindSpent, SpentFact{Batch: open[i].ID, Foreign: true, Height: f.Height, Block: f.Block})
		} else if sender, nonce, retired := PayoutsOf(w.State).RetiredNonce(Ethereum, f.Resource); retired && nonce >= CustodyOf(w.State).Senders.At(sender).Next {
			w.Some(3, KindForeign, f)
		}
	}
}

// attestBalances answers the open solvency checks as plan.AskOf and the adapter do.
func (w *evmWorld) attestBalances() {
	for _, asset := range []string{"eth", evmToken} {
		k := At(&w.State.Solvency, asset).Open
		if k == nil {
			continue
		}
		at := func(owner string) fixed.Int { return w.history[k.Height][owner+"/"+asset] }
		f := BalanceFact{Asset: asset, Asked: k.Asked, Height: k.Height, Block: "block", AtGas: at(w.vault(address.RoleGas))}
		if k.Vault != "" {
			f.AtGas = at(k.Vault)
		}
		waiting := slices.Clone(k.At)
		for _, v := range CustodyOf(w.State).AllRetiredVaults(Ethereum) {
			waiting = append(waiting, v.Address)
		}
		for _, owner := range waiting {
			if f.Amount = Must(fixed.Add(f.Amount, at(owner))); owner != k.Vault {
				f.Waiting = Must(fixed.Add(f.Waiting, at(owner)))
			}
		}
		f.Amount = Must(fixed.Add(f.Amount, Must(fixed.Add(at(w.vault(address.RoleHot)), at(w.vault(address.RoleGas))))))
		w.Some(3, KindBalance, f)
	}
}

func (w *evmWorld) steps(count int) {
	w.T.Helper()
	for range count {
		w.step()
	}
}

// until makes steps, at least one, until a condition holds.
func (w *evmWorld) until(what string, holds func() bool) {
	w.T.Helper()
	for range 40 {
		if w.step(); holds() {
			return
		}
	}
	for id, o := range w.State.Outflows.All() {
		w.T.Logf("outflow %d: %s of %s %s from %q to %s is %s", id, o.Kind, o.Gross, o.Asset, o.From, o.To, o.State)
	}
	w.T.Fatalf("it never happened that %s; halts: %q, %q", what, w.State.OutflowsHalt, CustodyOf(w.State).HaltOf(evmToken))
}

func (w *evmWorld) idle() bool {
	return len(w.Payments())+w.State.Queue.Len()+w.State.Waiting.Len() == 0
}

func (w *evmWorld) moved() bool { return !slices.Contains(w.State.Unmoved(), Ethereum) }

// evmDust is more than the ether that is not worth a move at the test's fee rate.
var evmDust = fixed.New(1_000_000 * Gwei)

func (w *evmWorld) wantRetiredVaultsEmpty() {
	w.T.Helper()
	for _, v := range CustodyOf(w.State).AllRetiredVaults(Ethereum) {
		if tokens, wei := w.holds(v.Address, evmToken), w.holds(v.Address, "eth"); !tokens.IsZero() || evmDust.Less(wei) {
			w.T.Errorf("the %s vault of %s still holds %s USDT and %s wei", v.Path.Role, v.Key, tokens, wei)
		}
	}
}

// wantExactBooks fails unless the newest vaults hold exactly what the ledger records, and no solvency
// check has found a shortage or a surplus.
func (w *evmWorld) wantExactBooks() {
	w.T.Helper()
	w.steps(2)
	for _, asset := range []string{"eth", evmToken} {
		a, _ := w.State.Asset(asset)
		have, _ := PayoutsOf(w.State).RetiredBalance(a, At(&w.State.Tips, Ethereum).Height)
		have = Must(fixed.Add(have, Must(fixed.Add(w.holds(w.vault(address.RoleHot), asset), w.holds(w.vault(address.RoleGas), asset)))))
		if row := At(&w.State.Solvency, asset); have != w.State.Books(asset) || row.Halt != "" || row.Good == 0 || !row.Unattributed.IsZero() {
			w.T.Errorf("the vaults hold %s %s and the books %s; solvency: %+v", have, asset, w.State.Books(asset), row)
		}
	}
	if gas := w.vault(address.RoleGas); CustodyOf(w.State).Senders.At(gas).Float != w.holds(gas, "eth") {
		w.T.Errorf("the gas vault holds %s, and its float is %s", w.holds(gas, "eth"), CustodyOf(w.State).Senders.At(gas).Float)
	}
	w.Restart()
}
