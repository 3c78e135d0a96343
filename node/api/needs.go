package api

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/api/client"
)

// needs is what a new cluster lacks for its first loan, in the order in which it can be seen
// to. Once it has paid somebody only floats are left of it: what else may be missing then has
// alerts and lines of its own.
func (v view) needs() []client.Need {
	if len(v.keys()) == 0 {
		return v.needsForKeys()
	}
	out := append(v.needsFloats(), v.needsFollowers()...)
	for _, p := range v.Pools.All() {
		if !p.PaidOut.IsZero() || !p.DebtShares.IsZero() {
			return out
		}
	}
	add := func(kind, what string) { out = append(out, client.Need{Kind: kind, What: what}) }
	for _, c := range v.Chains {
		if r, _ := v.Rates.Get(c.Name); r.Millis == 0 || v.age(r.Millis)*1000 > v.Params.FeeMaxAgeMillis {
			add("chain", fmt.Sprintf("a fee rate of %s, which %d members must tell: each needs a node of %s that is up to date", c.Name, 2*v.Epoch().F+1, address.NetworkName(c.CAIP2)))
		}
	}
	for _, a := range v.Assets {
		if p := v.price(a.ID); p == nil || p.Stale {
			add("price", "a price of "+a.Symbol+": see that the members reach their price venues")
		}
	}
	out = append(out, v.needsVotes()...)
	var pools []string
	for id, p := range v.Pools.All() {
		if !p.Cash.IsZero() {
			return out
		}
		pools = append(pools, id)
	}
	add("deposit", "something to lend: a deposit of one of "+strings.Join(pools, ", "))
	return out
}

func (v view) needsForKeys() (out []client.Need) {
	for _, m := range v.Epoch().Members {
		if seat, _ := v.Seats.Get(m.ID.String()); seat.Millis == 0 {
			out = append(out, client.Need{Kind: "member", What: fmt.Sprintf("%s, which was never heard: all members make the keys together, and look for it at %s", m.Name, m.Addr)})
		}
	}
	if len(out) == 0 {
		out = append(out, client.Need{Kind: "keys", What: "keys, which all members are making together: that takes some minutes, and each must stay up"})
	}
	return out
}

// needsFollowers are the members that read nothing of a chain which a vote listed.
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
			out = append(out, client.Need{Kind: "chain", What: fmt.Sprintf("an endpoint for chain %s, which a vote listed, at %s: [[chain]] in its node.toml, then coffer node reload", c.Name, strings.Join(blind, ", "))})
		}
	}
	return out
}

// needsFloats is what operators promised in the genesis to bring along.
func (v view) needsFloats() (out []client.Need) {
	for _, c := range v.Chains {
		for _, a := range v.vaults(c.Name) {
			w, _ := v.Vault(c.Name, a.Role)
			missing, why := fixed.Int{}, "no token is credited or paid before"
			if s, _ := v.Senders.Get(a.Address); address.ChainOf(c.Name).Float && !s.Booked {
				missing = c.Float
			}
			if v.FloatWanted(w) {
				missing, why = minus(c.Float, fixed.New(v.Two.Float)), "small payouts wait for it"
			}
			if native, ok := v.Native(c.Name); ok && !missing.IsZero() {
				number, symbol, _ := strings.Cut(v.coins(native.ID, missing), " ")
				if strings.Contains(number, ".") {
					number = strings.TrimRight(strings.TrimRight(number, "0"), ".")
				}
				out = append(out, client.Need{
					Kind: "float", Asset: native.ID, Amount: missing.String(), Address: a.Address,
					What: fmt.Sprintf("%s %s at %s, the %s vault on %s: send it from anywhere; %s", number, symbol, a.Address, a.Role, address.NetworkName(c.CAIP2), why),
				})
			}
		}
	}
	return out
}

// needsVotes is what members stopped, and have to let go on.
func (v view) needsVotes() (out []client.Need) {
	stopped := func(pool string, flag ledger.Flag, what, command string) {
		if pool != "" {
			what += " of " + pool
			command += " --pool " + pool
		}
		n := client.Need{Kind: "vote", What: fmt.Sprintf("a vote, since members stopped %s: coffer vote %s --text 'why' --dir DIR", what, command)}
		for hash, b := range v.Ballots.All() {
			if b.Proposal.Kind != ledger.ProposeLift || b.Proposal.Pool != pool || b.Proposal.Flag != flag {
				continue
			}
			if n.What = fmt.Sprintf("votes that let %s go on: %d of %d members agree, the others by coffer vote yes %.8s --dir DIR", what, len(b.Yes), v.Terms(b.Proposal).Quorum, hash); b.Passed != 0 {
				n.What = fmt.Sprintf("a wait until %s: then %s goes on, by a vote", at(b.Due).Format(time.RFC3339), what)
			}
		}
		out = append(out, n)
	}
	if v.HaltCause("") != "" {
		stopped("", ledger.FlagHalt, "all payouts", "unhalt")
	}
	if v.BorrowOff {
		stopped("", ledger.FlagBorrowOff, "borrowing", "flag borrow-off off")
	}
	for id, p := range v.Pools.All() {
		switch {
		case v.HaltCause(id) != "":
			stopped(id, ledger.FlagHalt, "payouts", "unhalt")
		case p.Paused:
			stopped(id, ledger.FlagPaused, "all business", "flag paused off")
		case p.WithdrawOff:
			stopped(id, ledger.FlagWithdrawOff, "withdrawals", "flag withdraw-off off")
		case p.Frozen:
			stopped(id, ledger.FlagFrozen, "new business", "flag frozen off")
		case !p.BorrowEnabled:
			stopped(id, ledger.FlagBorrowOff, "borrowing", "flag borrow-off off")
		}
	}
	return out
}
