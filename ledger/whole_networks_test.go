package ledger_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
	"github.com/coffer-network/coffer/ledger/internal/payouts"
)

// This file adds a further EVM network to the whole-ledger test, and checks that nothing crosses between
// that network and Ethereum. Both have a token at the same address.

const (
	furtherNetwork = "base"
	furtherCoin    = "eth.base"
	furtherToken   = "usdt.base"
)

// wholeNetworkKinds are the kinds of network in consecutive runs. Three runs in seven have none.
var wholeNetworkKinds = []string{"", address.KindOP, "", address.KindNitro, "", address.KindOP, address.KindEVM}

const (
	reachedNetworkVote = "a further network is listed by vote"
	reachedExcessFee   = "a data fee exceeds its reserve"
	reachedStall       = "a payout waits while its network is stalled"
	reachedSharedID    = "two networks have a deposit with the same ID"
	reachedEarlyFields = "the fields of further networks are rejected before protocol version 4"
)

var networkGoals = []string{
	reachedNetworkVote, reachedExcessFee, reachedStall, reachedSharedID, reachedEarlyFields,
	plannedOn(address.KindEVM, AttemptFirst),
	plannedOn(address.KindOP, AttemptBump), plannedOn(address.KindOP, AttemptCancel), plannedOn(address.KindOP, OutflowMove),
	plannedOn(address.KindNitro, AttemptBump), plannedOn(address.KindNitro, AttemptCancel), plannedOn(address.KindNitro, OutflowMove),
}

func plannedOn(kind string, what fmt.Stringer) string {
	return fmt.Sprintf("a transaction (%s) on a network of the kind %s", what, kind)
}

// wholeNetwork is the model of the further network.
type wholeNetwork struct {
	kind      string // empty if the run has none
	dataScale uint64 // the multiple of the usual data fee that members report
	surge     uint64 // the multiple of the reported data fee that the next transaction pays on the OP Stack
	stalled   bool   // its nodes answer, but no block becomes final

	nonces  map[string]uint64    // the next nonce of each sender, by address.OnNetwork
	charged map[uint64]fixed.Int // the data fee of each batch's mined transaction
	batches uint64               // the newest batch whose nonce was counted
}

func (n *wholeNetwork) calm() { n.dataScale, n.surge, n.stalled = 1, 1, false }

// dataFee is what members report, in wei on the OP Stack and in gas on Arbitrum.
func (n *wholeNetwork) dataFee() uint64 {
	switch n.kind {
	case address.KindOP:
		return 20_000 * Gwei * n.dataScale
	case address.KindNitro:
		return 15_000 * n.dataScale
	}
	return 0
}

func usualPrice(asset string) uint64 {
	switch asset {
	case furtherCoin:
		asset = "eth"
	case furtherToken:
		asset = "usdt.eth"
	case Litecoin:
		return 100e8
	}
	return WholePrices[asset]
}

// addNetwork adds a copy of Ethereum and its assets to the catalog. It takes the place of Solana or of
// the Internet Computer, because the time of a run grows with the number of assets.
func (w *wholeWorld) addNetwork(kind string) {
	w.network = wholeNetwork{kind: kind, nonces: map[string]uint64{}, charged: map[uint64]fixed.Int{}}
	w.network.calm()
	g, replaced := &w.catalog, pickOne(w, Solana, ICP)
	chain, _ := g.Listing().Chain(Ethereum)
	chain.Name, chain.CAIP2, chain.Kind, chain.Sweep, chain.OutageSeconds = furtherNetwork, "eip155:8453", kind, 1, pickOne[uint64](w, 0, 900)
	var assets []AssetParam
	pools := map[string]PoolParam{}
	for i, a := range g.Assets {
		if pools[a.ID] = g.Pools[i]; a.Chain == Ethereum {
			a.ID, a.Chain, a.PricedAs = strings.TrimSuffix(a.ID, ".eth")+"."+furtherNetwork, furtherNetwork, a.Symbol
			assets, pools[a.ID] = append(assets, a), g.Pools[i]
		}
	}
	all := g.Listing().With([]ChainParam{chain}, assets)
	g.Chains = slices.DeleteFunc(all.Chains, func(c ChainParam) bool { return c.Name == replaced })
	g.Assets, g.Pools = slices.DeleteFunc(all.Assets, func(a AssetParam) bool { return a.Chain == replaced }), nil
	for _, a := range g.Assets {
		p := pools[a.ID]
		p.Asset = a.ID
		g.Pools = append(g.Pools, p)
	}
}

// preferNetworks has users deal in one or both assets of a network that the genesis lists.
func (w *wholeWorld) preferNetworks() {
	if !Has(&w.s.Pools, furtherCoin) {
		return
	}
	for i, asset := range pickOne(w, []string{furtherCoin}, []string{furtherToken}, []string{furtherCoin, furtherToken}) {
		if !slices.Contains(w.assets, asset) {
			w.assets[i] = asset
		}
	}
}

// evmChain returns Ethereum or the further network, if that is listed.
func (w *wholeWorld) evmChain() string {
	if _, listed := w.s.Chain(furtherNetwork); listed && !w.oneIn(3) {
		return furtherNetwork
	}
	return Ethereum
}

func (w *wholeWorld) finalizesNothing(chain string) bool {
	return w.outages[chain] || chain == furtherNetwork && w.network.stalled
}

// paysForData reports whether a sequencer accepts a transaction at the current data fee. Arbitrum takes that fee
// from the gas limit. The OP Stack takes it from the sender's balance, whatever the ledger has reserved.
func (w *wholeWorld) paysForData(chain string, a Attempt) bool {
	tx, data := a.Ethereum, w.network.dataFee()
	switch {
	case chain != furtherNetwork:
		return true
	case w.network.kind == address.KindNitro:
		return tx.Gas >= payouts.TransferGas+data
	case data*w.network.surge <= tx.Extra:
		return true
	}
	return !w.etherAt(tx.From).Less(AddCapped(fixed.New(tx.Gas*tx.FeeCap+data*w.network.surge), tx.Value))
}

// etherAt returns the balance of a deposit address on the further network, or the float of a vault there.
func (w *wholeWorld) etherAt(at string) fixed.Int {
	from := w.s.SenderOn(furtherNetwork, at)
	uncounted := LessOrZero(w.received[address.OnNetwork(furtherNetwork, at)], from.Received)
	return LessOrZero(AddCapped(AddCapped(from.Float, from.Unswept), AddCapped(from.Uncredited, uncounted)), from.Due)
}

// gasFee returns what a transaction costs whose execution needs an amount of gas. At worst it uses
// all of its gas at its fee cap.
func (w *wholeWorld) gasFee(b Batch, a Attempt, gas uint64, worst bool) fixed.Int {
	tx, price := a.Ethereum, min(a.Ethereum.FeeCap, a.Ethereum.Tip+At(&w.s.Rates, b.Chain).Rate)
	if tx.DataGas > 0 {
		gas += w.network.dataFee()
	}
	if gas = min(gas, tx.Gas); worst {
		gas, price = tx.Gas, tx.FeeCap
	}
	if b.Chain != furtherNetwork || w.network.kind != address.KindOP {
		return fixed.New(gas * price)
	}
	if b.Spent == nil {
		w.network.charged[b.ID] = fixed.New(w.network.dataFee() * w.network.surge)
	}
	if fixed.New(tx.Extra).Less(w.network.charged[b.ID]) {
		w.reached[reachedExcessFee] = true
	}
	return AddCapped(fixed.New(gas*price), w.network.charged[b.ID])
}

// Operations.

// listNetwork has members list what the cluster lacks of the network. Before protocol version 4, everything
// that came with networks must be rejected as malformed, because the released versions cannot decode it.
func (w *wholeWorld) listNetwork() {
	for _, p := range w.listings() {
		switch {
		case !p.Add.OfNetworks():
		case w.s.Has(EVMNetworks):
			w.decide(p)
		default:
			_, code := w.propose(p)
			w.mustBeMalformed("a listing", code)
		}
	}
	if !w.s.Has(EVMNetworks) {
		w.mustBeMalformed("a data fee", w.say(w.member(), KindFee, []FeeReport{{Chain: Ethereum, Rate: Gwei, Tip: Gwei, Data: 1}}))
		w.reached[reachedEarlyFields] = true
	}
}

func (w *wholeWorld) mustBeMalformed(what string, code Code) {
	if code != Malformed {
		w.fail(what+" is not malformed before protocol version 4", "%s under rules %d", code, w.s.Version)
	}
}

// depositOnBoth sends the same amount to the same address on both networks, at the same height and with the
// same transaction hash. Each must count as a deposit of its own network's asset.
func (w *wholeWorld) depositOnBoth() {
	u, purpose, id := w.user(), pickOne(w, PurposeSupply, PurposeRepay), "0x"+w.txID()+":0"
	assets := pickOne(w, [2]string{"eth", furtherCoin}, [2]string{"usdt.eth", furtherToken}, [2]string{furtherToken, "usdt.eth"})
	if !Has(&w.s.Pools, assets[0]) || !Has(&w.s.Pools, assets[1]) {
		return
	}
	here, ok := w.s.AddressOf(u.id, Ethereum, purpose)
	there, addressed := w.s.AddressOf(u.id, furtherNetwork, purpose)
	if !ok || !addressed {
		return
	}
	if here.Address != there.Address {
		w.fail("an account's addresses differ between networks", "%s and %s", here.Address, there.Address)
	}
	height := max(w.heights[Ethereum], w.heights[furtherNetwork])
	w.heights[Ethereum], w.heights[furtherNetwork] = height, height
	amount := pickOne(w, w.worth(assets[0], 500), w.amount(assets[0]).Min(w.worth(assets[0], 1_000_000)).Max(fixed.New(1)))
	for _, asset := range assets {
		a, _ := w.s.Asset(asset)
		deposit := address.OnNetwork(a.Chain, id)
		w.transferAs(deposit, At(&w.s.Watched, a.Chain+"/"+here.Address), asset, amount)
		if in := At(&w.s.Inflows, deposit); a.Token != "" && (in.Asset != asset || in.Amount != amount) {
			w.fail("a deposit on one network hides one on the other", "%s is recorded as %+v", deposit, in)
		}
	}
	w.reached[reachedSharedID] = true
}

// moveDataFee changes the data fee, often while a transaction is open.
func (w *wholeWorld) moveDataFee() {
	if w.oneIn(2) {
		w.openPayment()
	}
	w.network.dataScale, w.losses = pickOne[uint64](w, 1, 1, 2, 3, 100), true
	w.note("   the data fee becomes %d times the usual", w.network.dataScale)
	w.pass(pickOne[uint64](w, 1_000, payouts.BumpMillis))
}

// exceedDataFee has the open transactions pay a data fee that no member has reported. Ether arrives at their
// deposit addresses meanwhile, so that these can pay more than their gas.
func (w *wholeWorld) exceedDataFee() {
	if w.network.kind != address.KindOP {
		return
	}
	if w.oneIn(2) && Has(&w.s.Pools, furtherToken) {
		w.supply(w.user().id, furtherToken, w.worth(furtherToken, 5_000))
		w.progress(1_000)
		w.pass(1_000)
	}
	w.openPayment()
	for _, b := range w.payments() {
		if b.Chain != furtherNetwork {
			continue
		}
		if from := At(&w.s.Watched, b.Chain+"/"+b.Newest().Ethereum.From); from.Account != "" && !w.oneIn(3) {
			w.transfer(from, furtherCoin, w.worth(furtherCoin, 100))
		}
	}
	w.network.surge, w.losses = pickOne[uint64](w, 3, 50), true
	w.note("   the data fee is %d times what members report", w.network.surge)
	w.settle()
	w.network.surge = 1
}

// stallFinality lets the network's finalized height stand still until the ledger assumes an outage, and
// usually ends that after a few requests.
func (w *wholeWorld) stallFinality() {
	c, listed := w.s.Chain(furtherNetwork)
	if !listed || w.oneIn(2) {
		w.network.stalled = false
		return
	}
	w.note("   no block of %s becomes final", c.Name)
	w.network.stalled = true
	w.withdraw()
	w.pass(c.OutageMillis() + 1)
	w.withdraw()
	w.progress(1_000)
	if w.s.Stalled(Ethereum) || Has(&w.s.Tips, c.Name) && !w.s.Stalled(c.Name) {
		w.fail("an outage is assumed on the wrong network", "Ethereum: %v, %s: %v", w.s.Stalled(Ethereum), c.Name, w.s.Stalled(c.Name))
	}
	w.reached[reachedStall] = w.reached[reachedStall] || len(PayoutsOf(w.s).Queued(c.Name)) > 0
	w.network.stalled = w.oneIn(4)
}

// Invariants.

// checkPlans verifies the transactions that a log entry has planned on EVM networks. Each is valid only on
// its own network, uses the nonces of that network without a gap, and reserves that network's data fee.
func (w *wholeWorld) checkPlans(r Result) {
	n := &w.network
	if n.kind == "" {
		return
	}
	for _, e := range r.Events {
		if e.Name == "chain-listed" && e.Note == furtherNetwork {
			w.reached[reachedNetworkVote] = true
		}
		b := At(&w.s.Batches, e.Batch)
		if e.Name != "attempt" || b.Kind != BatchPay || !IsEVM(b.Chain) {
			continue
		}
		c, _ := w.s.Chain(b.Chain)
		a, o := b.Newest(), At(&w.s.Outflows, b.Outflows[0])
		tx, sender := a.Ethereum, address.OnNetwork(b.Chain, a.Ethereum.From)
		w.reached[plannedOn(c.Kind, a.Kind)], w.reached[plannedOn(c.Kind, o.Kind)] = true, true
		asset, listed := w.s.Asset(o.Asset) // A disaster recovery also uses up nonces on a network whose coin is not listed yet.
		if fmt.Sprint("eip155:", tx.ChainID) != c.CAIP2 || asset.Chain != b.Chain && (listed || !a.Cancels()) || !Has(&w.s.Watched, b.Chain+"/"+tx.From) {
			w.fail("a transaction is planned for another network", "%s on %s: %+v", o.Asset, b.Chain, tx)
		}
		if (tx.Extra != 0) != (c.Kind == address.KindOP) || (tx.DataGas != 0) != (c.Kind == address.KindNitro) {
			w.fail("a transaction reserves the wrong data fee", "on the kind %q: %+v", c.Kind, tx)
		}
		if b.ID <= n.batches {
			continue
		}
		if tx.Sequence != n.nonces[sender] {
			w.fail("a nonce is skipped or used twice", "%s uses %d, want %d", sender, tx.Sequence, n.nonces[sender])
		}
		if w.s.Stalled(b.Chain) {
			w.fail("a transaction is planned during an outage", "%+v", o)
		}
		n.nonces[sender], n.batches = tx.Sequence+1, b.ID
	}
}

// checkExpectedEther verifies that a solvency check would expect no more ether at the further network's deposit
// addresses than they hold, because the shortage would halt the pool.
func (w *wholeWorld) checkExpectedEther() {
	checks, _ := w.s.ChecksAt(furtherCoin, w.heights[furtherNetwork])
	for _, c := range checks {
		var have fixed.Int
		for _, at := range c.At {
			have = AddCapped(have, w.etherAt(at))
		}
		if have.Less(c.Owed) {
			w.fail("a solvency check expects ether that a data fee has taken", "%s wei are expected at %v, and %s are there", c.Owed, c.At, have)
		}
	}
}

// chainOfFact returns the chain that a fact is about, if it is about deposits, floats or transactions.
func (w *wholeWorld) chainOfFact(fact any) string {
	switch f := fact.(type) {
	case InflowFact:
		return f.Chain
	case FloatFact:
		return f.Chain
	case ForeignFact:
		return f.Chain
	case SpentFact:
		return At(&w.s.Batches, f.Batch).Chain
	case UnminedFact:
		return At(&w.s.Batches, f.Batch).Chain
	case FinalFact:
		return At(&w.s.Batches, f.Batch).Chain
	}
	return ""
}

// watchOtherNetworks returns a function which verifies that nothing has changed since in the nonces, gas,
// floats and custody of the EVM network that is not the given one.
func (w *wholeWorld) watchOtherNetworks(chain string) (check func()) {
	if w.network.kind == "" || !IsEVM(chain) {
		return func() {}
	}
	other := Ethereum
	if chain == Ethereum {
		other = furtherNetwork
	}
	senders, books := w.sendersOn(other), w.booksOn(other)
	return func() {
		if now := w.sendersOn(other); !maps.Equal(now, senders) {
			maps.DeleteFunc(now, func(key string, from Sender) bool { return senders[key] == from })
			w.fail("an address changes with another network", "after a change on %s: %+v", chain, now)
		}
		if now := w.booksOn(other); !maps.Equal(now, books) {
			w.fail("custody changes with another network", "after a change on %s: %v, was %v", chain, now, books)
		}
	}
}

// sendersOn returns the records of a network's addresses. It reads the table itself, and not through SenderOn.
func (w *wholeWorld) sendersOn(chain string) map[string]Sender {
	all := map[string]Sender{}
	for key, from := range CustodyOf(w.s).Senders.All() {
		on, at := address.CutNetwork(key)
		if vault, ok := CustodyOf(w.s).VaultAt(at); ok {
			on = vault.Chain
		}
		if on == chain && strings.HasPrefix(at, "0x") {
			all[key] = from
		}
	}
	return all
}

// booksOn returns what custody must hold of each asset on a chain.
func (w *wholeWorld) booksOn(chain string) map[string]fixed.Int {
	all := map[string]fixed.Int{}
	for _, a := range w.s.Assets {
		if a.Chain == chain {
			all[a.ID] = w.s.Books(a.ID)
		}
	}
	return all
}
