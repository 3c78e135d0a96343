package guardian

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/internal/atomicfile"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/plan"
)

const (
	// readBudget limits how long one look reads one chain, so that a long backlog does not hold up
	// the other chains and the log. The next look continues from the saved cursor.
	readBudget = 5 * time.Minute
	// A chain node may be a block or two behind the cluster's, and the balance of a token on ICP is
	// known only once the next block exists. A look waits that long: retries times retryPause.
	retries    = 6
	retryPause = 300 * time.Millisecond
	// payoutOverdue is how long a payout may explain a shortage although the guardian's node shows no
	// transaction for it. Otherwise thieves could take whatever depositors have asked to withdraw.
	payoutOverdue = 30 * time.Minute
	// keptSpendsMargin is in blocks. Members may attest a height before the outcome of a payout below it.
	keptSpendsMargin = 144
)

// loss is something that one look found missing. It may be explained by a later part of the log.
type loss struct {
	Theft
	missing fixed.Int // of a shortage
	// certain is the part of missing that overdue payouts cannot explain either. Only it raises a doubt.
	certain fixed.Int
	// persists means that an established shortage is still there at a block that the log has reached.
	persists bool
	// recent means that nothing was missing yet at the block that the log has reached. It is set only while
	// segments are missing, because the planned payouts otherwise tell one shortage from the next.
	recent bool
	// inconclusive is the reason why the loss cannot count as a theft on the present evidence. It is empty if it can.
	inconclusive string
}

// survey holds the observations of one chain during one look.
type survey struct {
	chain      string
	adapter    chains.Chain
	cursorFile string
	books      *ledger.State   // the sound snapshot
	state      *ledger.State   // the newest replayed state
	suspected  map[string]bool // coins that count as in custody although neither state has them
	// established are the assets with a shortage that no later part of the log can explain.
	established map[string]bool
	// lacksBatches means that some of the segments since the snapshot are missing.
	lacksBatches bool
	stale        map[string]bool // see staleSpends
	recovery     seenRecovery

	read     bool // the chain was read to its tip, and seen is valid
	seen     chains.Observations
	weighed  map[string]bool // assets whose balance was compared
	losses   []loss
	problems []error // what could not be checked
}

// run reads the chain and finds its losses. It returns an error only if the cursor cannot be read or
// saved. A failure of the chain node is one of the problems.
func (s *survey) run(ctx context.Context) error {
	cursor, err := os.ReadFile(s.cursorFile)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	view := s.view()
	for try := 0; ; try++ {
		s.weighed, s.losses, s.problems = map[string]bool{}, nil, nil
		s.seen, cursor, err = readToTip(ctx, s.adapter, s.chain, view, cursor)
		if s.read = err == nil; !s.read {
			s.problems = append(s.problems, err)
			break
		}
		if !ledger.IsUTXO(s.chain) {
			s.findShortages(ctx, view, cursor)
		}
		if try == retries || !errors.Is(errors.Join(s.problems...), chains.ErrNoBalance) || !pause(ctx) {
			break
		}
	}
	if s.read {
		s.findSpends(view)
	}
	if s.read && ledger.IsUTXO(s.chain) { // On other chains, findShortages notices a node that is behind.
		p, _ := s.state.Chain(s.chain)
		if attested, _ := s.state.Tips.Get(s.chain); s.seen.Head.Height+p.Final < attested.Height {
			s.problems = append(s.problems, fmt.Errorf("this guardian's %s node is behind the height that the members attested", s.chain))
		}
	}
	if s.read && errors.Is(s.seen.Stuck, chains.ErrUndecodable) {
		s.problems = append(s.problems, s.seen.Stuck)
	}
	if s.read && s.seen.Forked {
		fork := fmt.Errorf("the chain %s reorganized beyond finality", s.chain)
		s.problems = append(s.problems, fork)
		for i := range s.losses {
			s.losses[i].inconclusive = fork.Error()
		}
	}
	return atomicfile.Write(s.cursorFile, cursor)
}

// pause waits before a retry, and returns false if the context ends first.
func pause(ctx context.Context) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(retryPause):
		return true
	}
}

// view returns the chain view of the replayed state, extended by everything that the snapshot has not
// settled. The ledger forgets a stolen coin once members attest the theft, and the guardian must not.
//
// Adapters drop old events that the view no longer asks for, and thieves choose when they attest a fact.
// The view therefore keeps every deposit that can still be reversed, and the spend of every output that
// can still be counted.
func (s *survey) view() chains.View {
	view := plan.ChainView(s.state, s.chain)
	view.Gas, view.Floats, view.Anchors = nil, nil, nil
	attested, _ := s.books.Tips.Get(s.chain)
	unsettled := plan.BelowOpenBatches(s.books, s.chain, attested.Height)
	view.KeepSpendsFrom = max(1, less(unsettled, keptSpendsMargin)) // Their batches may be in a missing segment.
	reversible := map[string]bool{}
	for _, in := range s.books.RecentInflows(s.chain) {
		reversible[in.ID] = true
	}
	view.Counted = func(id string) bool { return s.books.Counted(id) && !reversible[id] }
	obsolete := plan.ChainView(s.books, s.chain).Obsolete // The replayed state may have counted what is not checked yet.
	view.Obsolete = func(f ledger.InflowFact) bool { return obsolete(f) && !reversible[f.ID] }
	if next := view.Sequence; ledger.IsEVM(s.chain) {
		view.Sequence = func(sender string) (uint64, bool) {
			n, ours := next(sender)
			if s.state.RetiredAt(s.chain, sender) { // The ledger skips a foreign nonce there.
				n = min(n, s.books.SenderOn(s.chain, sender).Next)
			}
			return n, ours
		}
	}
	if s.chain == ledger.Solana { // Otherwise the adapter takes any payment with a batch's number for the planned one.
		view.Retired = func(string) bool { return true }
	}
	view.Dust = nil // A forgotten arrival would contradict a true attestation.
	if view.Native != nil {
		view.NativeHeight = 0 // A guardian attests nothing, and wants the newest balances.
		view.Native = func(at string, height uint64, balance fixed.Int) (fixed.Int, ledger.NativeWord) {
			total, word := s.books.NativeReceivedOn(s.chain, at, height, balance)
			if later, news := s.state.NativeReceivedOn(s.chain, at, height, balance); word != ledger.NativeMore && news == ledger.NativeMore {
				return later, news // The snapshot lacks the address or its last sweep.
			}
			return total, word
		}
	}
	for id, b := range s.state.Batches.All() {
		if b.Kind != ledger.BatchPay || b.Chain != s.chain {
			continue
		}
		_, held := s.state.OnHold.Get(id)
		if settled, _ := s.books.Batches.Get(id); held || !b.Done || !settled.Done {
			view.Anchors = append(view.Anchors, plan.AnchorIn(s.state, b))
		}
	}
	if followed := view.Coin; followed != nil {
		inCustody := s.inCustody()
		view.Coin = func(coin string) bool {
			_, escrowed := s.books.EscrowCoins.Get(coin)
			return followed(coin) || inCustody(coin) || escrowed || !s.books.Counted(coin) && !s.stale[coin]
		}
	}
	return view
}

// staleSpends returns the spent outputs whose arrival the adapter had already dropped at the last look. No
// deposit can be confirmed for them any more. Otherwise the adapter would keep the spend of every payout's
// change, which the ledger never counts.
func staleSpends(last chains.Observations) map[string]bool {
	stale := map[string]bool{}
	for _, p := range last.Spends {
		stale[p.Anchor] = true
	}
	for _, in := range last.Inflows {
		delete(stale, in.Fact.ID)
	}
	return stale
}

// inCustody returns a test for the outputs that depositors own. These include the change of
// payouts that are not final, and exclude external bonds and uncredited deposits at retired addresses.
func (s *survey) inCustody() func(coin string) bool {
	pooled := s.pooled()
	return func(coin string) bool { return pooled(coin) || s.suspected[coin] }
}

// pooled is inCustody for the outputs that one of the two states still has.
func (s *survey) pooled() func(coin string) bool {
	all := ledger.Check{Coins: math.MaxUint64}
	before, now := s.books.Ours(all), s.state.Ours(all)
	return func(coin string) bool { return before(coin) || now(coin) }
}

// readToTip reads a chain to its tip. It returns the newest cursor even if it fails.
func readToTip(ctx context.Context, adapter chains.Chain, chain string, view chains.View, cursor chains.Cursor) (chains.Observations, chains.Cursor, error) {
	deadline, left, stalls := time.Now().Add(readBudget), uint64(math.MaxUint64), 0
	for tokenSteps := 0; ; {
		seen, next, err := adapter.Watch(ctx, view, cursor)
		if err != nil {
			return seen, cursor, err
		}
		cursor = next
		unread := seen.Behind + seen.Again
		if unread == 0 {
			if len(seen.Unreadable) > 0 && tokenSteps < retries && pause(ctx) { // The token may only be catching up.
				tokenSteps++
				continue
			}
			return seen, cursor, nil
		}
		stalled := unread >= left
		if left = unread; stalled {
			stalls++
		}
		if time.Now().After(deadline) || stalled && (stalls > retries || !pause(ctx)) {
			return seen, cursor, errors.Join(fmt.Errorf("the chain %s has not been read to its tip yet (blocks left: %d)", chain, unread), seen.Stuck)
		}
	}
}

// findShortages compares the balance of each pool on the chain with the replayed state.
func (s *survey) findShortages(ctx context.Context, view chains.View, cursor chains.Cursor) {
	for _, a := range s.state.Assets {
		if _, pooled := s.state.Pools.Get(a.ID); a.Chain != s.chain || !pooled {
			continue
		}
		if slices.Contains(s.seen.Unreadable, a.ID) {
			s.problems = append(s.problems, fmt.Errorf("the transactions of %s cannot be read", a.ID))
			continue
		}
		tip := s.seen.Tip.Height
		found, err := s.weigh(ctx, view, cursor, a, tip)
		if errors.Is(err, chains.ErrNoBalance) && tip > 0 {
			found, err = s.weigh(ctx, view, cursor, a, tip-1)
		}
		if err != nil {
			s.problems = append(s.problems, err)
			continue
		}
		if s.weighed[a.ID] = true; found.missing.IsZero() {
			continue
		}
		if attested, _ := s.state.Tips.Get(s.chain); s.established[a.ID] || s.lacksBatches {
			earlier, err := s.weigh(ctx, view, cursor, a, attested.Height) // The node may have no balance that old.
			found.persists = err == nil && s.established[a.ID] && !earlier.missing.IsZero()
			found.recent = err == nil && s.lacksBatches && earlier.certain.IsZero()
		}
		s.losses = append(s.losses, found)
	}
}

// weigh returns the shortage of an asset at a final block. Its amount is zero if nothing is missing.
func (s *survey) weigh(ctx context.Context, view chains.View, cursor chains.Cursor, a ledger.AssetParam, height uint64) (loss, error) {
	found := loss{Theft: Theft{Chain: s.chain, Asset: a.ID, Height: height}}
	if a.Token != "" {
		found.inconclusive = "the token's issuer can cause a shortage"
	}
	checks, ok := s.state.ChecksAt(a.ID, height)
	if !ok {
		return found, fmt.Errorf("%w: this guardian's %s node is behind the height that the members attested", chains.ErrNoBalance, s.chain)
	}
	sent := s.sentBy(height, s.established[a.ID])
	possible := func(b ledger.Batch) bool { return !s.established[a.ID] || sent(b) }
	sweeping := s.etherInSweeps(a, height)
	for _, c := range checks {
		c = including(c, sweeping)
		if s.state.Shortage(a.ID, c, fixed.Int{}, fixed.Int{}, sent).IsZero() {
			continue // Even empty addresses would lack nothing.
		}
		held, err := s.adapter.Custody(ctx, view, cursor, chains.Ask{Asset: a.ID, Height: height, At: c.At})
		if err != nil {
			return found, err
		}
		if missing := s.state.Shortage(a.ID, c, held.Amount, held.Waiting, sent); found.missing.Less(missing) {
			found.missing, found.Missing, found.Block = missing, missing.String(), held.Block
		}
		if certain := s.state.Shortage(a.ID, c, held.Amount, held.Waiting, possible); found.certain.Less(certain) {
			found.certain = certain
		}
	}
	if found.certain.IsZero() {
		found.inconclusive = cmp.Or(found.inconclusive, "overdue payouts could explain it, but this guardian's node shows no transaction for them")
	}
	return found, nil
}

// etherInSweeps returns the credited ether that each deposit address with an open sweep had received
// up to a block. The ledger's checks leave these addresses out, and thieves can keep a sweep open.
func (s *survey) etherInSweeps(a ledger.AssetParam, height uint64) map[string]fixed.Int {
	if !a.IsNative() {
		return nil
	}
	deposits := map[string][]string{}
	for _, o := range s.state.Outflows.All() {
		if o.Kind != ledger.OutflowSweep || o.Asset != a.ID {
			continue
		}
		if from := s.state.SenderOn(s.chain, o.From); from.Open > 0 && !from.Unswept.IsZero() {
			deposits[o.From] = append(deposits[o.From], o.Carries...)
		}
	}
	var c fixed.Calc
	owed := map[string]fixed.Int{}
	for at, carried := range deposits {
		from := s.state.SenderOn(s.chain, at)
		waiting, _ := s.state.Waiting.Get(at + "/" + a.ID)
		owed[at] = from.Unswept
		for _, id := range slices.Concat(carried, waiting) {
			if in, _ := s.state.Inflows.Get(id); in.Height > height {
				owed[at] = c.Sub(owed[at], owed[at].Min(in.Amount))
			}
		}
	}
	return owed
}

// including adds to a check the deposit addresses that it lacks, with what they must hold. Every check
// needs them, because what their sweeps have brought to the vault would make up for a theft there.
func including(check ledger.Check, owed map[string]fixed.Int) ledger.Check {
	var c fixed.Calc
	for _, at := range slices.Sorted(maps.Keys(owed)) {
		if !slices.Contains(check.At, at) {
			check.At, check.Owed = append(slices.Clip(check.At), at), c.Add(check.Owed, owed[at])
		}
	}
	return check
}

// sentBy returns a test for the batches that may have taken funds up to a block: those whose
// transaction the guardian's node shows and, unless strict is set, those of recent payouts.
func (s *survey) sentBy(height uint64, strict bool) func(ledger.Batch) bool {
	shown := map[uint64]bool{}
	for _, p := range s.seen.Spends {
		if !p.Foreign && p.Height <= height && !slices.Contains([]ledger.Outcome{ledger.OutcomeSelf, ledger.OutcomeReverted, ledger.OutcomeExpired}, p.Outcome) {
			shown[p.Batch] = true
		}
	}
	return func(b ledger.Batch) bool {
		o, _ := s.state.Outflows.Get(b.Outflows[0])
		return shown[b.ID] || !strict && s.state.Millis < o.Created+uint64(payoutOverdue.Milliseconds())
	}
}

// findSpends adds the transactions that the cluster's keys signed and the ledger never planned.
func (s *survey) findSpends(view chains.View) {
	foreign := slices.DeleteFunc(slices.Clone(s.seen.Spends), func(p chains.SeenSpend) bool { return !p.Foreign })
	if len(foreign) == 0 {
		return
	}
	isLoss, lostHistory := s.nonceIsLoss(view), map[string]bool{}
	if ledger.IsUTXO(s.chain) {
		pooled, escrows := s.pooled(), s.escrowsByCoin()
		foreign = slices.DeleteFunc(foreign, func(p chains.SeenSpend) bool {
			// An earlier suspicion does not count here: a release looks like a theft until the log shows the repayment.
			if id, ok := escrows[p.Anchor]; ok && !pooled(p.Anchor) {
				lostHistory[p.Anchor] = s.predatesRecovery(id)
				return !s.robsEscrow(id, p)
			}
			return !pooled(p.Anchor) && !s.suspected[p.Anchor]
		})
		planned := s.plannedSpenders(foreign)
		isLoss = func(p chains.SeenSpend) bool { return !planned[p.TxID] && !s.state.ArchivedTransaction(p.TxID) }
	}
	for _, p := range foreign {
		if !isLoss(p) {
			continue
		}
		found := loss{Theft: Theft{Chain: s.chain, Coin: p.Anchor, TxID: p.TxID, Height: p.Height, Block: p.Block}}
		switch sender := senderOf(p.Anchor); {
		case !p.Final:
			found.inconclusive = "the transaction is not final"
		case lostHistory[p.Anchor]:
			found.inconclusive = "the escrow predates a disaster recovery, and the abandoned history may have released or collected it"
		case s.lacksBatches && s.state.RetiredAt(s.chain, sender): // The view asks for its nonces since the snapshot.
			found.inconclusive = "its batch may be in a part of the archive that this guardian lacks"
		}
		s.losses = append(s.losses, found)
	}
}

// senderOf returns the address whose nonce or number an anchor names.
func senderOf(anchor string) string {
	_, anchor = address.CutNetwork(anchor)
	sender, _, _ := strings.Cut(anchor, ":")
	return sender
}

// plannedSpenders returns the IDs of all transactions that the two states have planned with one
// of these coins. The adapter knows only those of unsettled batches.
func (s *survey) plannedSpenders(spends []chains.SeenSpend) map[string]bool {
	if len(spends) == 0 {
		return nil
	}
	spent, planned := map[string]bool{}, map[string]bool{}
	for _, p := range spends {
		spent[p.Anchor] = true
	}
	for _, state := range []*ledger.State{s.books, s.state} {
		for _, b := range state.Batches.All() {
			for _, a := range b.Attempts {
				if a.Bitcoin == nil || !slices.ContainsFunc(a.Bitcoin.Inputs, func(in ledger.BitcoinIn) bool { return spent[in.Outpoint] }) {
					continue
				}
				if u, err := s.adapter.Build(a); err == nil {
					planned[u.TxID] = true
				}
			}
		}
	}
	return planned
}

// nonceIsLoss returns the test for a foreign nonce or number. Retired keys are assumed to have
// leaked, so their use is a loss only if something is missing, and the snapshot or the replayed state
// still has funds under them.
func (s *survey) nonceIsLoss(view chains.View) func(chains.SeenSpend) bool {
	batches := map[string]int{}
	for _, a := range view.Anchors {
		batches[a.Name]++
	}
	short := len(s.losses) > 0
	unmoved := short && slices.Contains(slices.Concat(s.books.Unmoved(), s.state.Unmoved()), s.chain)
	return func(p chains.SeenSpend) bool {
		sender := senderOf(p.Anchor)
		robbed := unmoved || short && !s.books.RetiredAt(s.chain, sender)
		// The adapter compares a transaction with only one batch of an anchor.
		return batches[p.Anchor] < 2 && (robbed || !s.state.RetiredAt(s.chain, sender))
	}
}
