package ledger_test

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
	"github.com/coffer-network/coffer/ledger/internal/payouts"
)

// This file is the whole-ledger test's model of time, markets and chains. It derives its facts
// from what the ledger has planned and asks for.

// wholePayee describes how an address behaves when it is paid.
type wholePayee uint8

const (
	payeePlain     wholePayee = iota
	payeeRefuses              // estimates say that the payment would fail
	payeeSilent               // no estimate is ever answered
	payeeReverts              // estimates succeed, and the payment then fails
	payeeCostly               // the payment costs the most that is allowed
	payeeTooCostly            // the payment costs one unit more than that
	payeeBehaviours
)

// pass lets time pass. A long gap is skipped in one step, as by Cluster.Later.
func (w *wholeWorld) pass(ms uint64) {
	const attested = 15_000
	if ms > attested {
		w.note("   %d ms pass", ms)
		w.s.Millis += ms - attested
		w.s.Raw, ms = w.s.Millis, attested
		if w.reportFees(); w.steady {
			w.reportPrices()
		}
	}
	w.catchUp(w.s.Millis + ms)
}

// catchUp has all nodes attest their clocks until ledger time has reached a moment, and then
// report what they see.
func (w *wholeWorld) catchUp(millis uint64) {
	w.reportBlocks()
	for w.s.Millis < millis {
		before := w.s.Millis
		for _, m := range slices.Concat(w.s.Epoch().Members, w.s.Followers()) {
			w.say(m.ID, KindClock, Clock{Millis: millis})
		}
		if w.s.Millis == before {
			w.fail("ledger time stands still", "at %d ms, while all clocks say %d", before, millis)
		}
	}
	w.reportFees()
	w.reportPrices()
}

func (w *wholeWorld) reportBlocks() {
	var reports []HeightReport
	for _, c := range w.s.Chains {
		if w.finalizesNothing(c.Name) {
			continue
		}
		if address.ChainOf(c.Name).Recent || c.Kind != "" { // A further network that stands still has an outage.
			w.heights[c.Name] += RecentEvery
		}
		if h := w.heights[c.Name]; h > At(&w.s.Tips, c.Name).Height {
			reports = append(reports, HeightReport{Chain: c.Name, Height: h, Hash: w.block(c.Name)})
		}
	}
	if len(reports) > 0 {
		w.agree(KindHeight, reports)
	}
}

// reportRecent names a recent block where a queued or open transaction may need one.
func (w *wholeWorld) reportRecent() {
	for _, c := range w.s.Chains {
		if address.ChainOf(c.Name).Recent && !w.outages[c.Name] && w.s.Queue.Len()+w.s.Live.Len()+w.s.Waiting.Len() > 0 {
			w.heights[c.Name] += RecentEvery
			w.agree(KindRecent, RecentFact{Chain: c.Name, Height: w.heights[c.Name] / RecentEvery * RecentEvery, Hash: w.block(c.Name)})
		}
	}
}

func (w *wholeWorld) block(chain string) string { return fmt.Sprint(chain, "-", w.heights[chain]) }

func (w *wholeWorld) reportFees() {
	usual := map[string]FeeReport{
		Bitcoin: {Rate: 2_000}, Litecoin: {Rate: 10_000}, Ethereum: {Rate: Gwei, Tip: Gwei}, ICP: {Rate: 1}, Solana: {Rate: 1_000, Tip: MarkerFor},
		furtherNetwork: {Rate: Gwei, Tip: Gwei, Data: w.network.dataFee()},
	}
	var reports []FeeReport
	for _, c := range w.s.Chains {
		r, agreed := usual[c.Name], At(&w.s.Rates, c.Name)
		r.Chain, r.Rate = c.Name, min(r.Rate*w.feeScale[c.Name], c.MaxRate)
		if _, listed := w.s.Asset("usdc.icp"); c.Name == ICP && listed && w.feeScale[ICP] > 1 && w.s.Has(AssetSequences) {
			r.Unread = "usdc.icp" // Fees are fixed there, so a spike stands for a failing token.
		}
		if !w.outages[c.Name] && (r.Rate != agreed.Rate || r.Data != agreed.Data || w.s.Millis-agreed.Millis > w.s.Params.FeeMaxAgeMillis/2) {
			reports = append(reports, r)
		}
	}
	if len(reports) > 0 {
		w.agree(KindFee, reports)
	}
}

// reportPrices closes a round for every price that has changed, is suspect or is getting old.
func (w *wholeWorld) reportPrices() {
	var reports []PriceReport
	round := w.s.Time() / w.s.Params.RoundSeconds
	for _, a := range w.s.Assets {
		p, price := At(&w.s.Prices, a.ID), fixed.New(w.prices[a.ID])
		due := p.Low != price || p.Suspect != 0 || w.s.Millis-p.Millis > w.s.Params.PriceMaxAge*1000/2
		if due && p.Round < round && !w.unpriced[a.ID] {
			reports = append(reports, PriceReport{Asset: a.ID, Round: round, Price: price, Observed: w.s.Millis})
		}
	}
	if len(reports) > 0 {
		w.agree(KindPrice, reports)
	}
}

// progress is one round in which members and chains do their ordinary work.
func (w *wholeWorld) progress(ms uint64) {
	w.pass(ms)
	w.bringFloats()
	w.countEther()
	w.reportRecent()
	w.pass(1_000)
	w.estimate()
	for _, b := range w.payments() {
		w.confirm(b, true)
	}
	w.serveEscrows()
	w.mineUTXOChains(6)
	w.reportBlocks()
}

// elapse lets time pass while Bitcoin produces blocks at roughly its usual pace.
func (w *wholeWorld) elapse(ms uint64) {
	w.heights[Bitcoin] += ms / pickOne[uint64](w, 500_000, 600_000, 700_000)
	w.pass(ms)
}

// planPayouts lets the ledger plan the queued payouts, which then stay unconfirmed for a while.
func (w *wholeWorld) planPayouts() {
	w.reportRecent()
	w.pass(1_000)
	w.estimate()
	w.pass(1_000)
}

// settle gives a deposit the time to be swept and to become final.
func (w *wholeWorld) settle() {
	for range 3 {
		w.progress(1_000)
	}
}

// bringFloats funds the vaults that still wait for their first float.
func (w *wholeWorld) bringFloats() {
	for _, c := range w.s.Chains {
		for _, role := range address.FamilyOf(c.Name).Vaults {
			switch v, ok := w.s.Vault(c.Name, role); {
			case !ok || w.outages[c.Name]:
			case w.s.FloatWanted(v):
				w.transfer(v, Bitcoin, Must(fixed.MulDivCeil(c.Float, fixed.New(1), fixed.New(2))))
			default:
				w.bookFloat(c, v)
			}
		}
	}
}

func (w *wholeWorld) bookFloat(c ChainParam, vault Watch) {
	if address.FamilyOf(c.Name).Float && !CustodyOf(w.s).Senders.At(vault.Address).Booked {
		w.agree(KindFloat, FloatFact{Chain: c.Name, Address: vault.Address, Amount: c.Float})
	}
}

// bookLateFloats funds the vaults of the chains that votes have just listed. After a key rotation only a
// further vote could do that.
func (w *wholeWorld) bookLateFloats() {
	for _, path := range CustodyOf(w.s).VaultPaths() {
		if vault, ok := w.s.Vault(path.Chain, path.Role); ok {
			c, _ := w.s.Chain(path.Chain)
			w.bookFloat(c, vault)
		}
	}
}

func (w *wholeWorld) txID() string { return fmt.Sprintf("%064x", w.next()) }

// transfer sends coins to an address that the cluster watches.
func (w *wholeWorld) transfer(to Watch, asset string, amount fixed.Int) {
	id := w.txID() + ":0"
	if address.IsFurtherNetwork(to.Chain) {
		id = address.OnNetwork(to.Chain, "0x"+id)
	} else {
		id = address.OnNetwork(to.Chain, id)
	}
	w.transferAs(id, to, asset, amount)
}

func (w *wholeWorld) transferAs(id string, to Watch, asset string, amount fixed.Int) {
	w.note("   %s %s arrive at %.12s (account %.6s, purpose %d)", amount, asset, to.Address, to.Account, to.Purpose)
	w.heights[to.Chain]++
	if to.Purpose == PurposeEscrow {
		w.escrowCoinArrives(id, to.Address, amount)
		return
	}
	if a, _ := w.s.Asset(asset); a.IsNative() {
		at := address.OnNetwork(to.Chain, to.Address)
		w.received[at] = Must(fixed.Add(w.received[at], amount))
		w.countEther()
		return
	}
	w.returns.tokensArrive(to, amount)
	if to.Purpose == PurposeRepay && w.s.Params.RepayGraceSec > 0 {
		w.agree(KindRepaySeen, RepaySeenFact{Chain: to.Chain, ID: id, Address: to.Address, Asset: asset, Amount: amount})
	}
	w.agree(KindInflow, InflowFact{
		Chain: to.Chain, ID: id, Address: to.Address, Asset: asset, Amount: amount, Height: w.heights[to.Chain], Block: w.block(to.Chain),
	})
}

// countEther attests the balances of deposit addresses that the ledger is ready to count.
func (w *wholeWorld) countEther() {
	for _, key := range slices.Sorted(maps.Keys(w.received)) {
		chain, at := address.CutNetwork(key)
		from, height := w.s.SenderOn(chain, at), w.heights[chain]
		balance, err := fixed.Sub(Must(fixed.Add(w.received[key], from.Gas)), from.Spent)
		if f, word := EtherFact(w.s, chain, at, height, w.block(chain), balance); err == nil && word == NativeMore && !w.finalizesNothing(chain) {
			w.agree(KindInflow, f)
			w.checkExpectedEther()
		}
	}
}

// estimate answers the estimates that the ledger asks for.
func (w *wholeWorld) estimate() {
	asks := w.s.GasAsks()
	var reports []GasReport
	for _, of := range slices.Sorted(maps.Keys(asks)) {
		if gas, answered := w.costOf(asks[of]); answered {
			reports = append(reports, GasReport{Of: of, Gas: gas})
		}
	}
	for part := range slices.Chunk(reports, core.MaxReports) {
		w.agree(KindGas, part)
	}
}

// costOf returns the cost that members' nodes estimate for a transaction; 0 means that it would fail.
func (w *wholeWorld) costOf(ask GasAsk) (cost uint64, answered bool) {
	chain, token, payee := cmp.Or(ask.Chain, Ethereum), string(ask.Data), w.payees[ask.To]
	if IsEVM(chain) && token != "" { // a token never runs its payee's code
		token, payee = ask.To, payeePlain
	}
	switch {
	case w.outages[chain] || payee == payeeSilent:
		return 0, false
	case w.paused[address.OnNetwork(chain, token)] || payee == payeeRefuses || w.returns.lacksTokens(chain, ask.From, ask.Data):
		return 0, true
	case payee == payeeCostly && chain != ICP:
		return ask.Most(), true
	case (payee == payeeTooCostly || w.inflated[chain]) && chain != ICP:
		return ask.Most() + 1, true
	}
	return w.usualCost(chain, token), true
}

func (w *wholeWorld) usualCost(chain, token string) uint64 {
	switch {
	case chain == Solana:
		r := At(&w.s.Rates, Solana)
		return address.ChainOf(Solana).Cost(r.Rate, r.Tip)
	case chain == ICP && token != "":
		return TokenFee
	case chain == ICP:
		return ICPFee
	case token != "":
		return 80_000
	}
	return payouts.TransferGas
}

// payments are the open batches that pay, on chains that work.
func (w *wholeWorld) payments() []Batch {
	return slices.DeleteFunc((&Cluster{State: w.s}).Payments(), func(b Batch) bool { return w.unsigned && b.Spent == nil || w.finalizesNothing(b.Chain) })
}

// confirm has a transaction of a batch mined, and perhaps become final.
func (w *wholeWorld) confirm(b Batch, final bool) {
	if b = At(&w.s.Batches, b.ID); b.Done {
		return
	}
	a, mined := b.BodySpent()
	if mined && a.Bitcoin != nil {
		for _, in := range a.Bitcoin.Inputs {
			if slices.Contains(w.stolen, in.Outpoint) { // Only one spend of a coin can be final, so this block was replaced.
				w.agree(KindUnmined, UnminedFact{Batch: b.ID, Block: b.Spent.Block})
				return
			}
		}
	}
	if !mined {
		if a = b.Newest(); w.oneIn(4) { // an older transaction wins the race
			a = pickOne(w, b.Attempts...)
		}
		if a.Bitcoin != nil && !PayoutsOf(w.s).HoldsAll(b, a) || a.Ethereum != nil && !w.paysForData(b.Chain, a) {
			return
		}
	}
	f := w.finalFact(b, a)
	if b.Spent == nil && f.Outcome != OutcomeExpired && (!final || w.oneIn(3)) {
		w.agree(KindSpent, SpentFact{Batch: b.ID, Body: a.Body, Height: f.Height, Block: f.Block})
	}
	if final {
		w.note("   batch %d is final with outcome %d and fee %s", b.ID, f.Outcome, f.Fee)
		w.settling = b.Outflows[0]
		checkReturn := w.watchTokenReturn(b, a, f)
		w.agree(KindFinal, f)
		checkReturn()
		w.settling = 0
	}
}

// finalFact returns the chain's outcome for a planned transaction.
func (w *wholeWorld) finalFact(b Batch, a Attempt) FinalFact {
	w.heights[b.Chain]++
	f := FinalFact{Batch: b.ID, Body: a.Body, Outcome: OutcomePaid, TxID: w.txID(), Height: w.heights[b.Chain], Block: w.block(b.Chain)}
	if b.Spent != nil {
		f.Height, f.Block = b.Spent.Height, b.Spent.Block
	}
	o := At(&w.s.Outflows, b.Outflows[0])
	asset, _ := w.s.Asset(o.Asset)
	payee := w.payees[o.To]
	if IsEVM(asset.Chain) && asset.Token != "" {
		payee = payeePlain
	}
	fails := w.paused[address.OnNetwork(b.Chain, asset.Token)] || payee == payeeReverts || payee == payeeRefuses || payee == payeeSilent
	switch {
	case a.Bitcoin != nil:
		f.TxID, f.Fee = a.Bitcoin.TxID(), fixed.New(a.Bitcoin.Fee)
		w.losses = w.losses || a.Body > 0 // the chain was slow, and the pool pays for the replacement
	case o.Return != nil:
		f.Outcome, f.Fee = w.returnOutcome(b, a, o)
	case a.Ethereum != nil:
		tx, gas := a.Ethereum, w.usualCost(b.Chain, asset.Token)
		fails = fails || w.returns.lacksTokens(b.Chain, tx.From, tx.Data) || b.Spent == nil && tx.DataGas > 0 && tx.Gas < gas+w.network.dataFee()
		f.Fee = w.gasFee(b, a, gas, fails || payee == payeeCostly || w.oneIn(4))
		kept := Must(fixed.MulDivFloor(o.Gross, fixed.New(1), fixed.New(1_000)))
		if fails {
			f.Outcome = OutcomeReverted
		} else if w.tokenFee && o.Kind == OutflowSweep && asset.Token != "" && !kept.IsZero() && !a.Cancels() {
			f.Kept = &kept
		}
	case fails && b.Spent == nil:
		if f.Outcome = OutcomeExpired; address.ChainOf(b.Chain).Float && w.s.Has(ApproximateBalances) && w.oneIn(3) {
			f.Fee = fixed.New(5_080) // An attempt was executed and failed.
		}
	case address.ChainOf(b.Chain).Float:
		f.Fee = fixed.New(address.ChainOf(b.Chain).Cost(a.Numbered.Price, a.Numbered.Tip))
	default:
		f.Fee = a.Numbered.Fee
	}
	if a.Cancels() {
		f.Outcome = OutcomeSelf
	}
	return f
}

// reportBalance attests that custody holds what the ledger records, plus a surplus at the vault of a role
// and minus a shortfall.
func (w *wholeWorld) reportBalance(asset, role string, surplus, shortfall fixed.Int) {
	a, _ := w.s.Asset(asset)
	w.say(w.member(), KindBalance, BalanceFact{Asset: asset})
	row := At(&w.s.Solvency, asset)
	if row.Open == nil {
		return
	}
	w.checkCountedAddresses(a, *row.Open)
	books, _, _ := w.s.BooksAt(a, *row.Open)
	f := BalanceFact{Asset: asset, Asked: row.Open.Asked, Height: row.Open.Height, Block: w.block(a.Chain), Amount: books, Waiting: row.Open.Owed}
	if IsUTXO(a.Chain) {
		f.Strangers = surplus
	} else {
		f.Amount = Must(fixed.Add(f.Amount, Must(fixed.Add(row.Unattributed, surplus))))
	}
	if gas, ok := w.s.Vault(a.Chain, address.RoleGas); ok && a.IsNative() {
		f.AtGas = Must(fixed.Add(CustodyOf(w.s).Senders.At(gas.Address).Float, row.AtGas))
		if role == address.RoleGas {
			f.AtGas = Must(fixed.Add(f.AtGas, surplus))
		}
	}
	if vault := CustodyOf(w.s).Senders.At(row.Open.Vault); row.Open.Vault != "" { // A recount reads this vault instead.
		if f.AtGas = vault.Holding(asset).Amount; a.Token == "" {
			f.AtGas = Must(fixed.Add(f.AtGas, vault.Float))
		}
	}
	f.Amount = LessOrZero(f.Amount, shortfall)
	if a.Numbered() && w.s.Has(ApproximateBalances) && w.oneIn(4) {
		f.Approximate = true
	}
	w.attest(KindBalance, f)
}

// recountRetiredVaults makes the reconciliations for which the moves of a retired vault wait.
func (w *wholeWorld) recountRetiredVaults() {
	for _, a := range w.s.Assets {
		if PayoutsOf(w.s).VaultToRecount(a, At(&w.s.Tips, a.Chain).Height) != "" {
			w.reportBalance(a.ID, address.RoleHot, fixed.Int{}, fixed.Int{})
		}
	}
}

// The operations below simulate unusual behavior of chains and markets.

func (w *wholeWorld) chain() string {
	a, _ := w.s.Asset(w.asset())
	return a.Chain
}

// waitForDeadline lets time pass until just before, at or just after a deadline.
func (w *wholeWorld) waitForDeadline() {
	s, p := w.s, w.s.Params
	deadlines := []uint64{s.Millis + p.AttemptMillis, s.Millis + p.QueueSeconds*1000, s.Millis + PruneMillis + p.LoanWindowSeconds*1000}
	for _, l := range s.Loans.All() {
		deadlines = append(deadlines, l.Until, l.Until+PruneMillis)
	}
	for _, created := range s.Queue.All() {
		deadlines = append(deadlines, created+p.QueueSeconds*1000)
	}
	for _, b := range s.Bonds.All() {
		deadlines = append(deadlines, s.BondOpens(b.Member))
	}
	deadline, _ := pickWhere(w, deadlines, func(at uint64) bool { return at > s.Millis+1 })
	w.pass(deadline - s.Millis - 1 + w.rng.Uint64N(3))
}

// stall stops all members for a while, after which ledger time catches up in its own steps.
func (w *wholeWorld) stall() {
	ms := pickOne[uint64](w, 30_000, 30_000, 200_000, 200_000, 200_000, core.HourMillis, core.HourMillis, 3*core.DayMillis)
	w.note("   the cluster stands still for %d ms", ms)
	w.catchUp(w.s.Millis + ms)
}

// movePrices usually moves the prices of the weakest borrower's collateral, so that the health
// factor ends near 1 or far below it.
func (w *wholeWorld) movePrices() {
	assets, bps := []string{w.asset()}, pickOne[uint64](w, 3_000, 9_499, 9_501, 10_501, 15_000)
	lowest := Must(fixed.Mul(fixed.Wad, fixed.New(100)))
	for _, u := range w.users {
		h, _ := w.s.Health(u.id)
		collateral := slices.DeleteFunc(LendingOf(w.s).Pools.Keys(), func(pool string) bool {
			at := At(&w.s.Accounts, u.id).Position(pool)
			return at.Supply.IsZero() || !at.Debt.IsZero()
		})
		if len(collateral) > 0 && h.HF != nil && h.HF.Less(lowest) && !w.awkward(4) {
			hfBps, _ := Must(fixed.MulDivFloor(*h.HF, fixed.Bps, fixed.Wad)).Uint64()
			lowest, assets, bps = *h.HF, collateral, pickOne[uint64](w, 10_001, 9_990, 9_400, 7_000, 5_000)*core.BpsScale/max(hfBps, 1)
		}
	}
	for _, asset := range assets {
		usual := usualPrice(asset)
		w.prices[asset] = min(max(w.prices[asset]/100*min(bps, 30_000)/100, usual/50), usual*20)
		w.note("   the price of %s becomes %d", asset, w.prices[asset])
	}
	w.losses = true
	w.pass(15_000)
	if !w.awkward(3) { // a later round confirms the jump, and the grace for a first dip ends
		w.pass(65_000)
	}
}

func (w *wholeWorld) toggle(what string, set map[string]bool, key string) {
	set[key] = !set[key]
	w.note("   %s %s: %v", what, key, set[key])
}

func (w *wholeWorld) togglePriceFeed() { w.toggle("price feed stopped,", w.unpriced, w.asset()) }

func (w *wholeWorld) toggleOutage() { w.toggle("outage,", w.outages, w.chain()) }

func (w *wholeWorld) toggleToken() {
	if a, _ := w.s.Asset(w.asset()); a.Token != "" {
		w.toggle("token paused,", w.paused, address.OnNetwork(a.Chain, a.Token))
	}
}

func (w *wholeWorld) moveFees() {
	chain := w.chain()
	w.feeScale[chain], w.losses = pickOne[uint64](w, 1, 2, 5, 100), true
	w.note("   fees on %s become %d times the usual", chain, w.feeScale[chain])
	w.pass(FeeWindowMillis)
}

// openPayment returns an open payment, after giving the ledger time to plan one.
func (w *wholeWorld) openPayment() (Batch, bool) {
	w.prepare(func() bool { return len(w.payments()) > 0 }, func() {
		w.withdraw()
		w.reportRecent()
		w.pass(1_000)
		w.estimate()
	})
	b := pickOne(w, w.payments()...)
	return b, b.ID != 0
}

// onPayment makes an operation of something that happens to an open payment.
func onPayment(f func(*wholeWorld, Batch)) func(*wholeWorld) {
	return func(w *wholeWorld) {
		if b, ok := w.openPayment(); ok {
			f(w, b)
		}
	}
}

func (w *wholeWorld) mine(b Batch) { w.confirm(b, false) }

func (w *wholeWorld) unmine(b Batch) {
	w.mine(b)
	if spent := At(&w.s.Batches, b.ID).Spent; spent != nil && !Numbered(b.Chain) {
		w.attest(KindUnmined, UnminedFact{Batch: b.ID, Block: spent.Block})
	}
}

// leaveUnmined lets the chain advance without a payment, so that the ledger replaces it.
func (w *wholeWorld) leaveUnmined(b Batch) {
	if IsUTXO(b.Chain) {
		w.attest(KindDescendants, Descendants{Batch: b.ID, Sats: pickOne[uint64](w, 0, 1, 50_000, payouts.MaxDescendantSats)})
	}
	if IsEVM(b.Chain) && w.s.Has(core.GasWindow) {
		w.feeScale[b.Chain], w.losses = w.feeScale[b.Chain]+1, true
	}
	w.mineUTXOChains(payouts.FirstBumpBlocks)
	w.pass(w.s.Params.AttemptMillis + 1)
}

// contradict has a payment end in a way that puts it on hold.
func (w *wholeWorld) contradict(b Batch) {
	w.losses = true
	switch f := w.finalFact(b, b.Newest()); {
	case IsEVM(b.Chain) && f.Outcome == OutcomePaid && w.oneIn(2):
		f.Outcome, f.Kept = OutcomeUnclear, nil
		w.attest(KindFinal, f)
	case w.oneIn(2):
		w.mine(b)
		w.attest(KindDeepFork, DeepForkFact{Chain: b.Chain})
	default:
		w.attest(KindSpent, SpentFact{Batch: b.ID, Foreign: true, Height: f.Height, Block: f.Block})
	}
}

// spendUnplanned has a transaction that the ledger never planned consume a coin or a nonce.
func (w *wholeWorld) spendUnplanned() {
	chain := w.evmChain()
	hot, _ := w.s.Vault(chain, address.RoleHot)
	f := ForeignFact{Chain: chain, Resource: NonceAnchor(chain, hot.Address, CustodyOf(w.s).Senders.At(hot.Address).Next), TxID: w.txID()}
	if coin := pickOne(w, slices.Concat(Keys(&w.s.Coins), Keys(&w.s.External))...); coin != "" && !w.oneIn(4) {
		f.Chain, f.Resource = address.ChainOfOutpoint(coin), coin
	}
	f.Height, f.Block, w.losses = w.heights[f.Chain], w.block(f.Chain), true
	held := Has(&w.s.Coins, f.Resource)
	if w.attest(KindForeign, f); held && !Has(&w.s.Coins, f.Resource) {
		w.stolen = append(w.stolen, f.Resource)
	}
}

// reorganise takes a deposit out of a UTXO chain, and may mine it again.
func (w *wholeWorld) reorganise() {
	r := pickOne(w, w.s.RecentInflows(w.utxoChain())...)
	if r.ID == "" {
		return
	}
	if k, ok := pickWhere(w, w.escrows.coins, func(k *escrowCoin) bool { return k.fact.ID == r.ID }); ok {
		w.reverseCoin(k)
		return
	}
	in := At(&w.s.Inflows, r.ID)
	w.losses = true
	w.attest(KindReversed, ReversedFact{ID: r.ID, Block: r.Block})
	if w.oneIn(3) {
		w.transferAs(r.ID, At(&w.s.Watched, in.Chain+"/"+in.Address), in.Asset, in.Amount)
	}
}

func (w *wholeWorld) checkCustody() {
	var surplus, shortfall fixed.Int
	asset := w.asset()
	if w.oneIn(4) {
		shortfall = w.amount(asset)
	} else if w.oneIn(2) {
		surplus = w.amount(asset)
	}
	w.reportBalance(asset, address.RoleHot, surplus, shortfall)
}
