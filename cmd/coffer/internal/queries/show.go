package queries

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/cmd/coffer/internal/session"
	"github.com/coffer-network/coffer/cmd/coffer/internal/view"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/spf13/cobra"
)

func newMarketsCmd() *cobra.Command {
	return session.QueryCommand(&cobra.Command{
		SuggestFor: []string{"market", "pools", "pool", "rates", "prices"},
		Use:        "markets", Short: "Show each asset's price, interest rates, limits and payout fee",
		Example: "  coffer markets\n  coffer markets --api http://127.0.0.1:7002 --json",
		Args:    cli.Args(cobra.NoArgs),
	}, func(ctx context.Context, s *session.Session, c *client.Client, _ []string) error {
		pools, err := c.Pools(ctx)
		if err != nil {
			return err
		}
		return s.Show(pools, func(p *cli.Printer) {
			p.Row("POOL", "PRICE", "SUPPLIED", "BORROWED", "UTILIZATION")
			for _, x := range pools.Pools {
				price := "none yet"
				if x.Price != nil {
					price = cli.CoinPrice(x.Price.Low)
					if x.Price.Stale {
						price += " (stale)"
					}
				}
				p.Row(x.ID, price, cli.HumanSupplied(x.Supplied, x.Decimals, x.Symbol), cli.HumanUp(x.Borrowed, x.Decimals, x.Symbol), cli.Percent(x.Utilisation))
			}
			p.Row("")
			p.Row("POOL", "SUPPLY APY", "BORROW APY", "MAX LTV", "LIQ. THRESHOLD", "PAYOUT FEE")
			for _, x := range pools.Pools {
				fee := "unknown"
				if x.PayoutFee.Unknown == "" {
					fee = cli.HumanUp(x.PayoutFee.Fee, x.Decimals, x.Symbol)
				}
				p.Row(x.ID, cli.Percent(x.SupplyAPY), cli.Percent(x.BorrowAPY), cli.Bps(x.LTV), cli.Bps(x.LT), fee)
			}
			capTable(p, pools.Pools)
			p.Gap()
			for _, x := range pools.Pools {
				thresholdCutRows(p, x)
				if !cli.IsZero(x.Deficit) {
					p.Row(x.ID, view.DeficitOf(x)+", which lenders bear unless covered")
				}
				if x.CoverBps > 0 {
					p.Row(x.ID, "first-loss cover: "+cli.Bps(x.CoverBps)+" of deposits")
				}
				if x.Queued > 0 {
					p.Row(x.ID, fmt.Sprintf("%s queued, %s in total", cli.Counting(x.Queued, "payout"), cli.Human(x.QueuedAmount, x.Decimals, x.Symbol)))
				}
			}
			restrictionRows(p, pools.Pools)
		})
	})
}

// restrictionRows names each restriction once, with the pools that it affects. The table already shows that an empty
// pool has no liquidity.
func restrictionRows(p *cli.Printer, pools []client.Pool) {
	affected := map[string][]string{}
	for _, x := range pools {
		add := func(text string) { affected[text] = append(affected[text], x.ID) }
		if x.PayoutFee.Unknown != "" {
			add("no fee quote: " + view.Reason(x.PayoutFee.Unknown))
		}
		for _, b := range x.Blocks {
			if b.Code != "NO_LIQUIDITY" || !cli.IsZero(x.Supplied) {
				add(view.Operations.Of(b.Operation) + " is unavailable: " + view.Reason(b.Code))
			}
		}
	}
	for _, text := range slices.Sorted(maps.Keys(affected)) {
		names := strings.Join(affected[text], ", ")
		if len(pools) > 1 && len(affected[text]) == len(pools) {
			names = "all pools"
		}
		p.Row(names, text)
	}
}

// capTable lists the pools that limit deposits or loans, with the room that each limit leaves.
func capTable(p *cli.Printer, pools []client.Pool) {
	pools = slices.DeleteFunc(slices.Clone(pools), func(x client.Pool) bool { return x.MaxDeposit == "" && x.BorrowRoom == nil })
	if len(pools) == 0 {
		return
	}
	p.Gap()
	p.Row("POOL", "SUPPLY CAP", "ROOM TO SUPPLY", "BORROW CAP", "ROOM TO BORROW")
	for _, x := range pools {
		amount := func(units string) string { return cli.Human(units, x.Decimals, x.Symbol) }
		supplyCap, borrowCap, borrowRoom := "none", "none", "–"
		if x.SupplyRoom != nil {
			supplyCap = amount(x.SupplyCap)
		}
		if x.BorrowRoom != nil {
			borrowCap, borrowRoom = amount(x.BorrowCap), amount(*x.BorrowRoom)
		}
		p.Row(x.ID, supplyCap, amount(x.MaxDeposit), borrowCap, borrowRoom)
	}
}

func newOutflowCmd() *cobra.Command {
	var why bool
	cmd := session.ClientCommand(&cobra.Command{
		Use: "outflow ID", Short: "Show a payout's state, fee and transaction",
		Example: "  coffer outflow 17\n  coffer outflow 17 --why",
		Args:    cli.Args(cobra.ExactArgs(1)),
	}, false, func(ctx context.Context, s *session.Session, a []string) error {
		id, err := cli.PayoutNumber(a[0])
		if err != nil {
			return cli.Usagef("%q is not a payout number", a[0])
		}
		c, err := s.Client(nil)
		if err != nil {
			return err
		}
		if why {
			return outflowWhy(ctx, s, c, id)
		}
		o, err := c.Outflow(ctx, id)
		if err != nil {
			return err
		}
		return s.ShowReceipt(o)
	})
	cmd.Flags().BoolVar(&why, "why", false, "show what the payout is waiting for")
	session.VerboseFlag(cmd)
	return cmd
}

// outflowWhy shows what a payout waits for.
func outflowWhy(ctx context.Context, s *session.Session, c *client.Client, id uint64) error {
	w, err := c.Why(ctx, id)
	if err != nil {
		return err
	}
	o, err := c.Outflow(ctx, id)
	if err != nil {
		return err
	}
	return s.Show(w, func(p *cli.Printer) {
		p.Row(view.OutflowName(o.Kind), id)
		whyRows(p, w)
	})
}

func whyRows(p *cli.Printer, w *client.Why) {
	p.Row("state", view.PayoutStates.Of(w.State))
	delayRows(p, w)
}

// delayRows shows what a payout waits for, and what happens next.
func delayRows(p *cli.Printer, w *client.Why) {
	waitingRows(p, w.WaitingFor)
	if len(w.PassedOver) > 0 {
		p.Row("asked to sign last", strings.Join(w.PassedOver, ", ")+", because of a proven signing fault (see coffer status)")
	}
	if w.Next != nil {
		p.Row("next", fmt.Sprintf("%s at %s", w.Next.What, w.Next.At.Format(time.RFC3339)))
	}
}

func waitingRows(p *cli.Printer, list []client.Waiting) {
	if len(list) == 0 {
		p.Row("waiting for", "nothing")
	}
	for _, x := range list {
		what := view.Waits.Of(x.What)
		if x.Peer != "" {
			what += " (" + x.Peer + ")"
		}
		if x.Have != "" {
			what += ": " + view.ReasonOrText(x.Have)
		}
		if x.Need != "" {
			what += "; needs " + x.Need
		}
		p.Row("waiting for", what)
	}
}

func newRequestCmd() *cobra.Command {
	var why bool
	var account string
	var wait time.Duration
	cmd := session.QueryCommand(&cobra.Command{
		Use: "request ID", Short: "Show the result of a signed request",
		Long:    "ID is the SHA-256 hash of the signed message. Commands that submit a request print it.",
		Example: "  coffer request 3b1f0c52d1e14c0f5f7a0f6bb5d2f7f3c0a1b2c3d4e5f60718293a4b5c6d7e8f\n  coffer request 3b1f0c52d1e14c0f5f7a0f6bb5d2f7f3c0a1b2c3d4e5f60718293a4b5c6d7e8f --wait 20s\n  coffer request 3b1f0c52d1e14c0f5f7a0f6bb5d2f7f3c0a1b2c3d4e5f60718293a4b5c6d7e8f --why",
		Args:    cli.Args(cobra.ExactArgs(1)),
	}, func(ctx context.Context, s *session.Session, c *client.Client, a []string) error {
		if why && wait > 0 {
			return cli.Usagef("--why and --wait cannot be used together")
		}
		if why {
			return requestWhy(ctx, s, c, a[0], account)
		}
		if deadline, limited := ctx.Deadline(); limited { // The node must answer before --timeout ends the call.
			wait = min(wait, (time.Until(deadline) * 4 / 5).Truncate(time.Millisecond))
		}
		r, err := c.Request(ctx, a[0], account, wait)
		if err != nil {
			return err
		}
		return s.ShowRequest(r)
	})
	cmd.Flags().BoolVar(&why, "why", false, "explain the result and show what would have been accepted")
	cmd.Flags().StringVar(&account, "account", "", requestAccountUsage)
	cmd.Flags().DurationVar(&wait, "wait", 0, "how long to wait for the request to be executed, at most 30s")
	return cmd
}

func newStatusCmd() *cobra.Command {
	return session.QueryCommand(&cobra.Command{
		Use: "status", Short: "Show the state of a node and its cluster",
		Example: "  coffer status\n  coffer status --api http://127.0.0.1:7003 --json",
		Args:    cli.Args(cobra.NoArgs),
	}, func(ctx context.Context, s *session.Session, c *client.Client, _ []string) error {
		st, err := c.Status(ctx)
		if err != nil {
			return err
		}
		assets, _ := c.Assets(ctx) // without them amounts are in base units
		return s.Show(st, func(p *cli.Printer) {
			statusRows(p, st, assets)
			for _, x := range view.PoolsOrNone(ctx, c) {
				if !cli.IsZero(x.Deficit) {
					p.Row("deficit "+x.ID, cli.HumanUp(x.Deficit, x.Decimals, x.Symbol))
				}
			}
			if bonds, err := c.Bonds(ctx); err == nil {
				p.Row("theft cover", view.TheftCoverText(bonds))
				view.GuardianRows(p, bonds)
			}
		})
	})
}

func statusRows(p *cli.Printer, st *client.Status, assets map[string]client.Asset) {
	amount := func(asset, units string) string {
		a, ok := assets[asset]
		if !ok {
			return units
		}
		return cli.Unrounded(units, a.Decimals, a.Symbol)
	}
	now := st.Now
	p.Row("node", fmt.Sprintf("%s (%s), version %s", st.Name, st.Role, cli.OrDash(st.Version)))
	view.RulesRows(p, &st.Rules)
	view.ProposalRows(p, st.Proposals)
	p.Row("leader", cli.OrDash(st.Leader))
	p.Row("applied", fmt.Sprintf("log entry %d, %d behind", st.Applied, st.Lag))
	p.Row("cluster", st.Cluster)
	p.Row("checkpoint", cli.OrDash(cmp.Or(st.Pin, st.Checkpoint)))
	p.Row("committee", fmt.Sprintf("epoch %d: %d of %d must sign, %d may be offline, %d may be Byzantine", st.Epoch, st.M, st.N, st.N-st.M, st.F))
	signerRows(p, st)
	if since := st.Local.SigningDelayedSince; since != nil {
		p.Row("payouts delayed", "signing sessions began to fail "+cli.Ago(since, now)+" and are being retried; this node's log gives the reasons")
	}
	p.Row("ledger time", ledgerTime(st, now))
	for _, m := range st.Members {
		state := memberState(m)
		for _, x := range st.Seats {
			if x.Member == m.ID && x.State != "active" {
				state += ", " + x.State
			}
			if x.Member == m.ID && x.Until != nil {
				state += ", in quarantine until " + x.Until.Format(time.RFC3339)
			}
		}
		p.Row("member "+m.Name, state+", last seen "+cli.Ago(m.LastHeard, now))
		obstacleRows(p, m)
		if b := m.Blamed; b != nil {
			text := fmt.Sprintf("%s of the signing protocol, most recently %s (check %s, round %d, batch %d, evidence %.8s)",
				cli.Counting(b.Proofs, "proven violation"), cli.Ago(&b.At, now), b.Check, b.Round, b.Batch, b.Evidence)
			if b.LastUntil != nil {
				text += "; asked to sign last until " + b.LastUntil.Format(time.RFC3339)
			}
			p.Row("", text)
		}
	}
	committeeRows(p, st)
	for _, c := range st.Chains {
		text := fmt.Sprintf("height %d, reached %s", c.Height, cli.Ago(c.Reached, now))
		if c.Stalled {
			text = "OUTAGE, nothing is planned here; " + text
		}
		if l := c.Local; l != nil {
			if l.Read.IsZero() {
				text += "; not read by this node yet"
			} else {
				text += fmt.Sprintf("; this node read block %d %s", l.Height, cli.Ago(&l.Read, now))
			}
			if l.Failing != "" {
				text += ": " + l.Failing
			}
			if l.Rescan != "" {
				text += "; " + l.Rescan
			}
		}
		p.Row("chain "+c.Name, text)
	}
	for _, id := range slices.Sorted(maps.Keys(st.Prices)) {
		if x := st.Prices[id]; x != nil {
			text := fmt.Sprintf("%s, %ds old", cli.CoinPrice(x.Low), x.Age)
			if x.Stale {
				text += ", stale"
			}
			if x.Suspect {
				text += ", jumped and not confirmed yet"
			}
			p.Row("price "+id, text)
		}
	}
	for _, state := range slices.Sorted(maps.Keys(st.Open)) {
		text := fmt.Sprint(st.Open[state])
		if t, ok := st.OpenSince[state]; ok {
			text += ", the oldest created " + cli.Ago(&t, now)
		}
		p.Row("transfers "+view.PayoutStates.Of(state), text)
	}
	for _, x := range st.Caps {
		text := fmt.Sprintf("%s left of %s per %s", amount(x.Asset, x.Left), amount(x.Asset, x.Capacity), x.Window)
		if x.RecentInflow != "" {
			text += ", plus " + amount(x.Asset, x.RecentInflow) + " of recent inflow"
		}
		p.Row("outflow cap "+x.Asset, text)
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
			text += ", last fully backed " + cli.Ago(x.Good, now)
		}
		p.Row("custody "+x.Asset, text)
		p.Optional("halted "+x.Asset, x.Halted)
	}
	p.Row("this node", fmt.Sprintf("%s running, %s, key shares: %s", cli.Counting(st.Local.Sessions, "signing session"),
		cli.Counting(st.Local.PreParams, "pre-parameter set"), cli.OrDash(strings.Join(st.Local.Keys, ", "))))
	if st.Local.DiskDays != nil {
		p.Row("disk", fmt.Sprintf("enough space for %s at last week's growth rate", cli.Counting(*st.Local.DiskDays, "day")))
	}
	for _, n := range st.Needs {
		p.Row("still needed", n.What)
	}
	for _, what := range st.Local.Care {
		p.Row("needs attention", what)
	}
	if st.DrillDue != nil {
		p.Row("last drill", lastDrill(st))
	}
	if st.BorrowOff {
		p.Row("borrowing", "disabled")
	}
	for _, why := range st.NotReady {
		p.Row("not ready", why)
	}
	if st.Paused != nil {
		p.Row("payouts paused", fmt.Sprintf("by %s until %s", st.Paused.By, st.Paused.Until.Format(time.RFC3339)))
	}
	if st.CatchingUp {
		p.Row("catching up", "requests are delayed until the ledger's clock is current")
	}
	p.Optional("halted", st.Halted)
	p.Optional("halted", st.Local.Halted)
}

// ledgerTime formats the ledger time, with a note if it is over a minute behind the node's clock.
func ledgerTime(st *client.Status, now time.Time) string {
	text := st.LedgerTime.Format(time.RFC3339)
	if late := now.Sub(st.LedgerTime).Truncate(time.Second); late > time.Minute {
		text += fmt.Sprintf(", %s behind this node's clock", late)
	}
	return text
}

// epochKinds and epochEndings translate why an epoch is prepared, and why one was abandoned.
var (
	epochKinds   = view.Labels{"keygen": "key generation", "rekey": "key rotation"}
	epochEndings = view.Labels{"vote": "by vote", "deadline": "at its deadline", "tries": "after too many attempts", "rollback": "by a rollback"}
)

// memberState combines a member's attestations with the responding node's connection to it.
// committeeRows prints the progress of a committee change and the members that it waits for.
func committeeRows(p *cli.Printer, st *client.Status) {
	for _, x := range st.Seats {
		switch x.State {
		case "candidate":
			p.Row("candidate "+x.Name, "the vote is open until "+x.Until.Format(time.RFC3339))
		case "admitted", "resharing":
			p.Row(x.State+" "+x.Name, "has no active key share yet")
		case "retired":
			p.Row("retired "+x.Name, fmt.Sprintf("last served in epoch %d", x.Epoch))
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
		p.Row("pending change", c.Kind+": "+text+"afterwards "+c.After)
		why := c.Why
		if len(c.For) > 0 {
			why += ": " + strings.Join(c.For, ", ")
		}
		p.Optional("  delayed", why)
	}
	if n := st.Next; n != nil {
		text := fmt.Sprintf("%s; afterwards %s", epochKinds.Of(n.Kind), n.After)
		if n.Deadline != nil {
			text += "; deadline " + n.Deadline.Format(time.RFC3339)
		}
		p.Row(fmt.Sprintf("epoch %d", n.Number), text)
		p.Row("  progress", n.Why)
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
			p.Row("  key "+k.Key, text)
		}
		p.Optional("  advice", n.Advice)
	}
	view.EscrowOfferRows(p, st.Escrows)
	if r := st.Rotation; r != nil {
		p.Row("key rotation", rotationProgress(*r))
		p.Row("key fingerprint", r.Fingerprint)
	}
	if d := st.Dropped; d != nil {
		text := fmt.Sprintf("%s, abandoned %s (%s)", epochKinds.Of(d.Kind), epochEndings.Of(d.How), d.Time.Format(time.RFC3339))
		if len(d.Missing) > 0 {
			text += "; not ready: " + strings.Join(d.Missing, ", ")
		}
		p.Row(fmt.Sprintf("epoch %d not activated", d.Number), text)
		p.Optional("  advice", d.Advice)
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

// lastDrill describes when backups were last proven to sign.
func lastDrill(st *client.Status) string {
	text := "none with the current key shares"
	if st.Drilled != nil {
		text = cli.Ago(st.Drilled, st.LedgerTime)
	}
	if st.DrillDue.Before(st.LedgerTime) {
		text += ", OVERDUE since " + st.DrillDue.Format(time.DateOnly)
	}
	return text
}
