package main

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/coffer-network/coffer/node/api/client"
	"github.com/spf13/cobra"
)

func newMarketsCmd() *cobra.Command {
	return askCmd(&cobra.Command{
		SuggestFor: []string{"market", "pools", "pool", "rates", "prices"},
		Use:        "markets", Short: "Show each pool's price, utilization, APYs, limits and payout fee",
		Example: "  coffer markets\n  coffer markets --api http://127.0.0.1:7002 --json",
		Args:    args(cobra.NoArgs),
	}, func(ctx context.Context, s *session, c *client.Client, _ []string) error {
		pools, err := c.Pools(ctx)
		if err != nil {
			return err
		}
		return s.show(pools, func(p *printer) {
			p.row("POOL", "PRICE", "SUPPLIED", "BORROWED", "UTILIZATION")
			for _, x := range pools.Pools {
				price := "none yet"
				if x.Price != nil {
					price = coinPrice(x.Price.Low)
					if x.Price.Stale {
						price += " (stale)"
					}
				}
				p.row(x.ID, price, humanSupplied(x.Supplied, x.Decimals, x.Symbol), humanUp(x.Borrowed, x.Decimals, x.Symbol), percent(x.Utilisation))
			}
			p.row("")
			p.row("POOL", "SUPPLY APY", "BORROW APY", "MAX LTV", "LIQ. THRESHOLD", "PAYOUT FEE")
			for _, x := range pools.Pools {
				fee := "unknown"
				if x.PayoutFee.Unknown == "" {
					fee = humanUp(x.PayoutFee.Fee, x.Decimals, x.Symbol)
				}
				p.row(x.ID, percent(x.SupplyAPY), percent(x.BorrowAPY), bps(x.LTV), bps(x.LT), fee)
			}
			capTable(p, pools.Pools)
			p.gap()
			for _, x := range pools.Pools {
				if !isZero(x.Deficit) {
					p.row(x.ID, deficitOf(x)+", which lenders bear unless covered")
				}
				if x.CoverBps > 0 {
					p.row(x.ID, "first-loss cover: "+bps(x.CoverBps)+" of deposits")
				}
				if x.PayoutFee.Unknown != "" {
					p.row(x.ID, "no fee quote: "+reason(x.PayoutFee.Unknown))
				}
				for _, b := range x.Blocks {
					p.row(x.ID, operations.of(b.Operation)+" is unavailable: "+reason(b.Code))
				}
				if x.Queued > 0 {
					p.row(x.ID, fmt.Sprintf("%s queued, %s in total", counting(x.Queued, "payout"), human(x.QueuedAmount, x.Decimals, x.Symbol)))
				}
			}
		})
	})
}

// capTable lists the pools that limit deposits or loans, with the room that each limit leaves.
func capTable(p *printer, pools []client.Pool) {
	pools = slices.DeleteFunc(slices.Clone(pools), func(x client.Pool) bool { return maxDeposit(x) == "" && x.BorrowRoom == nil })
	if len(pools) == 0 {
		return
	}
	p.gap()
	p.row("POOL", "SUPPLY CAP", "ROOM TO SUPPLY", "BORROW CAP", "ROOM TO BORROW")
	for _, x := range pools {
		amount := func(units string) string { return human(units, x.Decimals, x.Symbol) }
		supplyCap, borrowCap, borrowRoom := "none", "none", "–"
		if x.SupplyRoom != nil {
			supplyCap = amount(x.SupplyCap)
		}
		if x.BorrowRoom != nil {
			borrowCap, borrowRoom = amount(x.BorrowCap), amount(*x.BorrowRoom)
		}
		p.row(x.ID, supplyCap, amount(maxDeposit(x)), borrowCap, borrowRoom)
	}
}

func newOutflowCmd() *cobra.Command {
	var why bool
	cmd := clientCmd(&cobra.Command{
		Use: "outflow ID", Short: "Show a payout's state, fee and transaction",
		Example: "  coffer outflow 17\n  coffer outflow 17 --why",
		Args:    args(cobra.ExactArgs(1)),
	}, false, func(ctx context.Context, s *session, a []string) error {
		id, err := payoutNumber(a[0])
		if err != nil {
			return usagef("%q is not a payout number", a[0])
		}
		c, err := s.client(nil)
		if err != nil {
			return err
		}
		if why {
			return s.outflowWhy(ctx, c, id)
		}
		o, err := c.Outflow(ctx, id)
		if err != nil {
			return err
		}
		return s.showReceipt(o)
	})
	cmd.Flags().BoolVar(&why, "why", false, "show what the payout is waiting for")
	verboseFlag(cmd)
	return cmd
}

// outflowWhy shows what a payout waits for.
func (s *session) outflowWhy(ctx context.Context, c *client.Client, id uint64) error {
	w, err := c.Why(ctx, id)
	if err != nil {
		return err
	}
	return s.show(w, func(p *printer) {
		p.row("payout", id)
		whyRows(p, w)
	})
}

func whyRows(p *printer, w *client.Why) {
	p.row("state", payoutStates.of(w.State))
	waitingRows(p, w.WaitingFor)
	if len(w.PassedOver) > 0 {
		p.row("asked to sign last", strings.Join(w.PassedOver, ", ")+", because of a proven signing fault (see coffer status)")
	}
	if w.Next != nil {
		p.row("next", fmt.Sprintf("%s at %s", w.Next.What, w.Next.At.Format(time.RFC3339)))
	}
}

func waitingRows(p *printer, list []client.Waiting) {
	if len(list) == 0 {
		p.row("waiting for", "nothing")
	}
	for _, x := range list {
		what := waits.of(x.What)
		if x.Peer != "" {
			what += " (" + x.Peer + ")"
		}
		if x.Have != "" {
			what += ": " + reason(x.Have) // This may be a code.
		}
		if x.Need != "" {
			what += "; needs " + x.Need
		}
		p.row("waiting for", what)
	}
}

func newRequestCmd() *cobra.Command {
	var why bool
	var account string
	var wait time.Duration
	cmd := askCmd(&cobra.Command{
		Use: "request ID", Short: "Show the result of a signed request",
		Long:    "ID is the SHA-256 hash of the signed message. Commands that submit a request print it.",
		Example: "  coffer request 3b1f0c52d1e14c0f5f7a0f6bb5d2f7f3c0a1b2c3d4e5f60718293a4b5c6d7e8f\n  coffer request 3b1f0c52d1e14c0f5f7a0f6bb5d2f7f3c0a1b2c3d4e5f60718293a4b5c6d7e8f --wait 20s\n  coffer request 3b1f0c52d1e14c0f5f7a0f6bb5d2f7f3c0a1b2c3d4e5f60718293a4b5c6d7e8f --why",
		Args:    args(cobra.ExactArgs(1)),
	}, func(ctx context.Context, s *session, c *client.Client, a []string) error {
		if why && wait > 0 {
			return usagef("--why and --wait cannot be used together")
		}
		if why {
			return s.requestWhy(ctx, c, a[0], account)
		}
		r, err := c.Request(ctx, a[0], account, wait)
		if err != nil {
			return err
		}
		return s.showRequest(r)
	})
	cmd.Flags().BoolVar(&why, "why", false, "explain the result and show what would have been accepted")
	cmd.Flags().StringVar(&account, "account", "", requestAccountUsage)
	cmd.Flags().DurationVar(&wait, "wait", 0, "how long to wait for the request to be executed, at most 30s")
	return cmd
}

// showRequest shows the result of a request.
func (s *session) showRequest(r *client.Request) error {
	return s.show(r, func(p *printer) {
		p.row("request", r.ID)
		if r.Phase != "applied" {
			p.row("state", "pending")
			return
		}
		resultRows(p, r.Code, r.LogIndex)
		if r.Outflow != 0 {
			p.row("payout", fmt.Sprintf("%d (%s), follow it with coffer outflow %d", r.Outflow, statuses.of(r.Status), r.Outflow))
		}
	})
}

func newStatusCmd() *cobra.Command {
	return askCmd(&cobra.Command{
		Use: "status", Short: "Show the state of a node and its cluster",
		Example: "  coffer status\n  coffer status --api http://127.0.0.1:7003 --json",
		Args:    args(cobra.NoArgs),
	}, func(ctx context.Context, s *session, c *client.Client, _ []string) error {
		st, err := c.Status(ctx)
		if err != nil {
			return err
		}
		assets, _ := c.Assets(ctx) // without them amounts are in base units
		return s.show(st, func(p *printer) {
			statusRows(p, st, assets)
			for _, x := range poolsOrNone(ctx, c) {
				if !isZero(x.Deficit) {
					p.row("deficit "+x.ID, humanUp(x.Deficit, x.Decimals, x.Symbol))
				}
			}
			if bonds, err := c.Bonds(ctx); err == nil { // Nodes of release 0.1.0 have no bonds.
				p.row("theft cover", theftCoverText(bonds))
			}
		})
	})
}

func statusRows(p *printer, st *client.Status, assets map[string]client.Asset) {
	amount := func(asset, units string) string {
		a, ok := assets[asset]
		if !ok {
			return units
		}
		return unrounded(units, a.Decimals, a.Symbol)
	}
	now := st.Now
	if now.IsZero() { // a node of the first release
		now = st.LedgerTime
	}
	p.row("node", fmt.Sprintf("%s (%s), version %s", st.Name, st.Role, orDash(st.Version)))
	rulesRows(p, &st.Rules)
	p.row("leader", orDash(st.Leader))
	p.row("applied", fmt.Sprintf("log entry %d, %d behind", st.Applied, st.Lag))
	p.row("cluster", st.Cluster)
	p.row("checkpoint", orDash(cmp.Or(st.Pin, st.Checkpoint)))
	p.row("committee", fmt.Sprintf("epoch %d: %d of %d must sign, %d may be offline, %d may be Byzantine", st.Epoch, st.M, st.N, st.N-st.M, st.F))
	switch {
	case st.MaySpare > 0:
		p.row("spare signers", fmt.Sprint(st.MaySpare))
	case st.MaySpare == 0:
		p.row("spare signers", "none: payouts will stall if another member goes offline")
	default:
		p.row("payouts stalled", "signing needs "+counting(-st.MaySpare, "more online member"))
	}
	p.row("ledger time", ledgerTime(st, now))
	for _, m := range st.Members {
		state := "active"
		if !m.Present {
			state = "OFFLINE"
		}
		for _, x := range st.Seats {
			if x.Member == m.ID && x.State != "active" {
				state += ", " + x.State
			}
			if x.Member == m.ID && x.Until != nil {
				state += ", in quarantine until " + x.Until.Format(time.RFC3339)
			}
		}
		p.row("member "+m.Name, state+", last seen "+ago(m.LastHeard, now))
		if b := m.Blamed; b != nil {
			text := fmt.Sprintf("%s of the signing protocol, most recently %s (check %s, round %d, batch %d, evidence %.8s)",
				counting(b.Proofs, "proven violation"), ago(&b.At, now), b.Check, b.Round, b.Batch, b.Evidence)
			if b.LastUntil != nil {
				text += "; asked to sign last until " + b.LastUntil.Format(time.RFC3339)
			}
			p.row("", text)
		}
	}
	committeeRows(p, st)
	for _, c := range st.Chains {
		text := fmt.Sprintf("height %d, reached %s", c.Height, ago(c.Reached, now))
		if l := c.Local; l != nil {
			if l.Read.IsZero() {
				text += "; not read by this node yet"
			} else {
				text += fmt.Sprintf("; this node read block %d %s", l.Height, ago(&l.Read, now))
			}
			if l.Failing != "" {
				text += ": " + l.Failing
			}
		}
		p.row("chain "+c.Name, text)
	}
	for _, id := range slices.Sorted(maps.Keys(st.Prices)) {
		if x := st.Prices[id]; x != nil {
			text := fmt.Sprintf("%s, %ds old", coinPrice(x.Low), x.Age)
			if x.Stale {
				text += ", stale"
			}
			if x.Suspect {
				text += ", jumped and not confirmed yet"
			}
			p.row("price "+id, text)
		}
	}
	for _, state := range slices.Sorted(maps.Keys(st.Open)) {
		text := fmt.Sprint(st.Open[state])
		if t, ok := st.OpenSince[state]; ok {
			text += ", the oldest created " + ago(&t, now)
		}
		p.row("payouts "+payoutStates.of(state), text)
	}
	for _, x := range st.Caps {
		p.row("outflow cap "+x.Asset, fmt.Sprintf("%s left of %s per %s", amount(x.Asset, x.Left), amount(x.Asset, x.Capacity), x.Window))
	}
	for _, x := range st.Custody {
		text := "no balance attested yet"
		if x.Height > 0 {
			text = fmt.Sprintf("%s held and %s in outgoing transactions at block %d, ledger balance %s",
				amount(x.Asset, x.Amount), amount(x.Asset, x.Leaving), x.Height, amount(x.Asset, x.Books))
		}
		if x.Nobodys != "0" {
			text += ", " + amount(x.Asset, x.Nobodys) + " unattributed"
			if x.AtGas != "0" {
				text += " (" + amount(x.Asset, x.AtGas) + " of it at the gas address)"
			}
		}
		if x.Missing != "0" {
			text += ": " + amount(x.Asset, x.Missing) + " MISSING"
		}
		if x.Good != nil {
			text += ", last fully backed " + ago(x.Good, now)
		}
		p.row("custody "+x.Asset, text)
		if x.Halted != "" {
			p.row("halted "+x.Asset, x.Halted)
		}
	}
	p.row("this node", fmt.Sprintf("%s running, %s, key shares: %s", counting(st.Local.Sessions, "signing session"),
		counting(st.Local.PreParams, "pre-parameter set"), orDash(strings.Join(st.Local.Keys, ", "))))
	if st.Local.DiskDays != nil {
		p.row("disk", fmt.Sprintf("enough space for %s at last week's growth rate", counting(*st.Local.DiskDays, "day")))
	}
	for _, n := range st.Needs {
		p.row("still needed", n.What)
	}
	for _, what := range st.Local.Care {
		p.row("needs attention", what)
	}
	if st.DrillDue != nil {
		p.row("last drill", lastDrill(st))
	}
	if st.BorrowOff {
		p.row("borrowing", "disabled")
	}
	for _, why := range st.NotReady {
		p.row("not ready", why)
	}
	if st.Paused != nil {
		p.row("payouts paused", fmt.Sprintf("by %s until %s", st.Paused.By, st.Paused.Until.Format(time.RFC3339)))
	}
	if st.CatchingUp {
		p.row("catching up", "requests are delayed until the ledger's clock is current")
	}
	for _, halt := range []string{st.Halted, st.Local.Halted} {
		if halt != "" {
			p.row("halted", halt)
		}
	}
}

// ledgerTime says so when it stands still.
func ledgerTime(st *client.Status, now time.Time) string {
	text := st.LedgerTime.Format(time.RFC3339)
	if late := now.Sub(st.LedgerTime).Truncate(time.Second); late > time.Minute {
		text += fmt.Sprintf(", %s behind this node's clock", late)
	}
	return text
}

// epochKinds and epochEndings translate why an epoch is prepared, and why one was abandoned.
var (
	epochKinds   = labels{"keygen": "key generation", "rekey": "key rotation"}
	epochEndings = labels{"vote": "by vote", "deadline": "at its deadline", "tries": "after too many attempts", "rollback": "by a rollback"}
)

// committeeRows says how the committee is changing, and on whom that waits.
func committeeRows(p *printer, st *client.Status) {
	for _, x := range st.Seats {
		switch x.State {
		case "candidate":
			p.row("candidate "+x.Name, "the vote is open until "+x.Until.Format(time.RFC3339))
		case "admitted", "resharing":
			p.row(x.State+" "+x.Name, "has no active key share yet")
		case "retired":
			p.row("retired "+x.Name, fmt.Sprintf("last served in epoch %d", x.Epoch))
		}
	}
	for _, c := range st.Changes {
		var text string
		if c.In != "" {
			text += c.In + " joins; "
		}
		if c.Out != "" {
			text += c.Out + " leaves; "
		}
		p.row("pending change", c.Kind+": "+text+"afterwards "+c.After)
		why := c.Why
		if len(c.For) > 0 {
			why += ": " + strings.Join(c.For, ", ")
		}
		if why != "" {
			p.row("  delayed", why)
		}
	}
	if n := st.Next; n != nil {
		text := fmt.Sprintf("%s; afterwards %s", epochKinds.of(n.Kind), n.After)
		if n.Deadline != nil {
			text += "; deadline " + n.Deadline.Format(time.RFC3339)
		}
		p.row(fmt.Sprintf("epoch %d", n.Number), text)
		p.row("  progress", n.Why)
		for _, k := range n.Keys {
			text := fmt.Sprintf("%s, attempt %d", k.Stage, k.Try)
			if k.Tries != 0 {
				text += fmt.Sprintf(" of %d", k.Tries)
			}
			if k.Tests != "" {
				text += ", " + k.Tests + " attested by all members"
			}
			if len(k.Missing) > 0 {
				text += "; not ready: " + strings.Join(k.Missing, ", ")
			}
			if len(k.Blamed) > 0 {
				text += "; blamed: " + strings.Join(k.Blamed, ", ")
			}
			p.row("  key "+k.Key, text)
		}
	}
	if r := st.Rotation; r != nil {
		p.row("key rotation", rotationProgress(*r))
		p.row("key fingerprint", r.Fingerprint)
	}
	if d := st.Dropped; d != nil {
		text := fmt.Sprintf("%s, abandoned %s (%s)", epochKinds.of(d.Kind), epochEndings.of(d.How), d.Time.Format(time.RFC3339))
		if len(d.Missing) > 0 {
			text += "; not ready: " + strings.Join(d.Missing, ", ")
		}
		p.row(fmt.Sprintf("epoch %d not activated", d.Number), text)
	}
}

func rotationProgress(r client.Rotation) string {
	text := fmt.Sprintf("generation %d since epoch %d; ", r.Generation, r.Epoch)
	switch {
	case !r.Proven:
		return text + "no funds move until the new keys have made their test signatures"
	case r.Completed == nil:
		return text + "funds are moving on " + strings.Join(r.Unmoved, ", ")
	}
	return text + "all funds had moved by " + r.Completed.Format(time.RFC3339)
}

// lastDrill says when backups were last proven to sign.
func lastDrill(st *client.Status) string {
	text := "none with the current key shares"
	if st.Drilled != nil {
		text = ago(st.Drilled, st.LedgerTime)
	}
	if st.DrillDue.Before(st.LedgerTime) {
		text += ", OVERDUE since " + st.DrillDue.Format(time.DateOnly)
	}
	return text
}
