package api

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/api/client"
)

// needs lists what a new cluster lacks for its first loan, in the order in which it can be provided. After the first
// payout or loan, it lists only what floats and newly listed chains lack, because alerts and status lines cover the
// rest.
func (v view) needs(st NodeStatus) []client.Need {
	if len(v.keys()) == 0 {
		return v.needsForKeys(st)
	}
	out := slices.Concat(v.needsFloats(), v.needsBuyers(), v.needsFollowers())
	for _, p := range v.Pools.All() {
		if !p.PaidOut.IsZero() || !p.Borrowed().IsZero() {
			return out
		}
	}
	add := func(kind, what string) { out = append(out, client.Need{Kind: kind, What: what}) }
	for _, c := range v.Chains {
		if r, _ := v.Rates.Get(c.Name); r.Millis == 0 || v.age(r.Millis)*1000 > v.Params.FeeMaxAgeMillis {
			add("chain", fmt.Sprintf("a fee rate for %s. At least %d members must report one, and each needs a synchronized %s node", c.Name, 2*v.Epoch().F+1, networkName(c)))
		}
	}
	for _, a := range v.Assets {
		if p := v.price(a.ID); p == nil || p.Stale {
			add("price", "a price for "+a.Symbol+". Check that the members can reach their price sources")
		}
	}
	out = append(out, v.needsVotes()...)
	if v.Params.TheftCoverBps > 0 && v.TheftCover().IsZero() {
		add("deposit", "external bonds, without which no supply is accepted. Every operator runs coffer bond script KEY --dir DIR and sends at least 0.01 BTC to the address")
		return out
	}
	var pools []string
	for id, p := range v.Pools.All() {
		if !p.Cash.IsZero() {
			if v.CoverBps() < v.Params.LossCoverBps {
				add("deposit", "bonds against bad debt, without which nobody can borrow. Supply an asset, and run coffer bond lock AMOUNT ASSET --member NAME")
			}
			return out
		}
		pools = append(pools, id)
	}
	add("deposit", "liquidity to lend. Deposit one of these assets: "+strings.Join(pools, ", "))
	return out
}

func (v view) needsForKeys(st NodeStatus) (out []client.Need) {
	for _, m := range v.Epoch().Members {
		seat, _ := v.Seats.Get(m.ID.String())
		var why string
		switch connection := st.Connections[m.ID]; {
		case connection == client.ConnectionDifferentGenesis:
			why = "reports a different genesis than this node. Generating the cluster's keys needs the same genesis on every member"
		case connection == client.ConnectionUnreachable, connection == "" && seat.Millis == 0:
			why = "is unreachable. Generating the cluster's keys needs every member, and the genesis lists this one at " + cmp.Or(m.Addr, "no address")
		case seat.Millis != 0:
			continue
		case connection == client.ConnectionPreparingKeys:
			why = "is preparing to generate the cluster's keys. This takes a few minutes once most members are connected"
		default:
			why = "is connected. This node has not yet applied the log entries with the cluster's keys"
		}
		out = append(out, client.Need{Kind: "member", What: fmt.Sprintf("member %s, which %s", m.Name, why)})
	}
	if len(out) == 0 {
		out = append(out, client.Need{Kind: "keys", What: "the cluster's keys. The members are generating them, which takes several minutes, and every member must stay online"})
	}
	return out
}

// needsFollowers lists the members that do not follow a chain that a vote has listed.
func (v view) needsFollowers() (out []client.Need) {
	if v.Added == nil {
		return nil
	}
	for _, c := range v.Added.Chains {
		var blind []string
		for _, m := range v.Epoch().Members {
			seat, _ := v.Seats.Get(m.ID.String())
			if !slices.ContainsFunc(seat.Heights, func(h ledger.HeightReport) bool { return h.Chain == c.Name }) {
				blind = append(blind, m.Name)
			}
		}
		if len(blind) > 0 {
			out = append(out, client.Need{Kind: "chain", What: fmt.Sprintf("an endpoint for the newly listed chain %s on %s. Add a [[chain]] section to node.toml there, then run coffer node reload", c.Name, strings.Join(blind, ", "))})
		}
	}
	return out
}

// needsFloats lists the floats that the genesis requires and the operators have not funded yet.
func (v view) needsFloats() (out []client.Need) {
	for _, c := range v.Chains {
		for _, a := range v.vaults(c.Name) {
			w, _ := v.Vault(c.Name, a.Role)
			missing, why := fixed.Int{}, "Until it arrives, tokens are neither credited nor paid out"
			if s, _ := v.Senders.Get(a.Address); address.FamilyOf(c.Name).Float && !s.Booked {
				missing = c.Float
			}
			if v.FloatWanted(w) {
				missing, why = minus(c.Float, fixed.New(v.Two.Float)), "Small payouts wait until it arrives"
			}
			if native, ok := v.Native(c.Name); ok && !missing.IsZero() {
				out = append(out, client.Need{
					Kind: "float", Asset: native.ID, Amount: missing.String(), Address: a.Address,
					What: fmt.Sprintf("%s at %s, the %s vault on %s. Send it from any wallet. %s", v.plainCoins(native.ID, missing), a.Address, a.Role, networkName(c), why),
				})
			}
		}
	}
	return out
}

// needsVotes lists the operations that members have stopped, and that need a vote to resume.
func (v view) needsVotes() (out []client.Need) {
	need := func(what, by, command string, lifts func(ledger.Proposal) bool) {
		n := client.Need{Kind: "vote", What: fmt.Sprintf("a vote to resume %s, which %s stopped. Run coffer vote %s --text 'reason' --dir DIR", what, by, command)}
		for hash, b := range v.Ballots.All() {
			if !lifts(b.Proposal) {
				continue
			}
			if n.What = fmt.Sprintf("more votes to resume %s: %d of the required %d members have voted yes. The others can run coffer vote yes %.8s --dir DIR", what, len(b.Yes), v.Terms(b.Proposal).Quorum, hash); b.Passed != 0 {
				n.What = fmt.Sprintf("the end of a vote's delay. At %s, the cluster resumes %s", at(b.Due).Format(time.RFC3339), what)
			}
		}
		out = append(out, n)
	}
	stopped := func(pool string, flag ledger.Flag, what, command string) {
		if pool != "" {
			what += " in pool " + pool
			command += " --pool " + pool
		}
		need(what, "the members", command, func(p ledger.Proposal) bool {
			return p.Kind == ledger.ProposeLift && p.Pool == pool && p.Flag == flag && v.ChainLiftedBy(p) == ""
		})
	}
	if v.OutflowsHalt != "" {
		stopped("", ledger.FlagHalt, "all payouts", "unhalt")
	}
	for _, h := range v.HaltedChains {
		command := "unhalt"
		if coin, ok := v.Native(h.Chain); ok && h.Cause != v.HaltCause("") {
			command += " --pool " + coin.ID
		}
		need("payouts on chain "+h.Chain, "the ledger", command, func(p ledger.Proposal) bool { return v.ChainLiftedBy(p) == h.Chain })
	}
	if v.BorrowOff {
		stopped("", ledger.FlagBorrowOff, "borrowing", "flag borrow-off off")
	}
	for id, p := range v.Pools.All() {
		switch {
		case v.HaltCause(id) != v.HaltOfChain(p.Chain): // The asset has a halt of its own.
			stopped(id, ledger.FlagHalt, "payouts", "unhalt")
		case p.Paused:
			stopped(id, ledger.FlagPaused, "operations", "flag paused off")
		case p.WithdrawOff:
			stopped(id, ledger.FlagWithdrawOff, "withdrawals", "flag withdraw-off off")
		case p.Frozen:
			stopped(id, ledger.FlagFrozen, "new supply and loans", "flag frozen off")
		case !p.BorrowEnabled:
			stopped(id, ledger.FlagBorrowOff, "borrowing", "flag borrow-off off")
		}
	}
	return out
}
