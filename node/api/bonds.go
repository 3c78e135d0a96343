package api

import (
	"context"
	"encoding/hex"
	"slices"
	"strconv"
	"strings"

	"github.com/danielgtaylor/huma/v2"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/node/api/client"
)

func (s *server) bonds(api huma.API) {
	route(s, api, "get-bonds", "/v1/bonds", "List the bonds that operators have locked to cover losses ahead of depositors", s.allBonds)
	s.heartbeats(api)
}

func (s *server) allBonds(_ context.Context, v view, _ *ReadInput) (*client.Bonds, error) {
	out := &client.Bonds{
		Bonds: []client.Bond{}, CoverBps: v.CoverBps(), External: []client.ExternalBond{}, TheftCoverBps: v.TheftCoverBps(),
		Guardians: append([]string{}, v.Params.Guardians...), GuardianQuorum: v.Params.GuardianQuorum, Faults: []client.Fault{},
		Insured: v.Insured(), CoverLimitBps: v.Params.TheftCoverBps,
		BondWatch:   v.guardianWatch(v.Params.Guardians, v.Params.GuardianQuorum, v.GuardiansWatching()),
		EscrowWatch: v.guardianWatch(v.Params.EscrowGuardians, v.Params.EscrowQuorum, v.EscrowGuardiansWatching()),
	}
	if room, limited := v.CoverRoom(); limited {
		out.CoverRoom = new(room.String())
	}
	for key, f := range v.Faults.All() {
		member, epoch := faultOf(key)
		out.Faults = append(out.Faults, client.Fault{Member: v.name(member), Epoch: epoch, Due: atOrNil(f.Due), Whole: f.Whole})
	}
	for id, b := range v.External.All() {
		by, _ := v.Vouchers.Get(b.Address)
		out.External = append(out.External, client.ExternalBond{
			Member: v.name(by.Member), MemberID: by.Member.String(), Address: b.Address, Outpoint: id, Symbol: "BTC", Decimals: 8, Amount: strconv.FormatUint(b.Sats, 10),
			Height: b.Height, Blocks: v.BondCounts(b),
			FormerGuardians: !slices.Equal(by.Terms.Guardians, v.Params.Guardians) || uint64(by.Terms.Quorum) != v.Params.GuardianQuorum,
		})
	}
	for id, b := range v.Bonds.All() {
		a, _ := v.Asset(b.Pool)
		bond := client.Bond{
			Account: id, Owner: b.Owner, Member: v.name(b.Member), MemberID: b.Member.String(), Pool: b.Pool, Symbol: a.Symbol, Decimals: a.Decimals,
			Opens: atOrNil(v.BondOpens(b.Member)),
		}
		held, _ := v.PositionOf(id)
		for _, at := range held {
			if at.Pool == b.Pool {
				bond.Amount = at.Supplied.String()
			}
			if !at.Owed.IsZero() {
				owed, _ := v.Asset(at.Pool)
				bond.Owes = append(bond.Owes, client.BondDebt{Pool: at.Pool, Symbol: owed.Symbol, Decimals: owed.Decimals, Amount: at.Owed.String()})
			}
		}
		out.Bonds = append(out.Bonds, bond)
	}
	slices.SortStableFunc(out.External, func(a, b client.ExternalBond) int { return strings.Compare(a.Member, b.Member) })
	return out, nil
}

// bondKey registers the key with which the operator can reclaim their external bond.
func (c control) bondKey(ctx context.Context, in *struct{ Body client.BondKey }) (*reply[client.BondScript], error) {
	key := strings.ToLower(typed.Clean(in.Body.Key))
	v := c.b.View()
	terms := address.BondTerms{Operator: key, Guardians: v.Params.Guardians, Quorum: int(v.Params.GuardianQuorum)}
	if len(terms.Guardians) == 0 {
		return nil, c.problem(ledger.NotAllowed, "an external bond requires guardians, and none have been appointed: run coffer vote param guardians=KEY,KEY,KEY guardian_quorum=2")
	}
	if err := terms.Check(); err != nil {
		return nil, c.problem(ledger.BadParam, err.Error())
	}
	said, err := c.say(ctx, ledger.KindBondKey, ledger.BondKey{Key: key}, "")
	if err != nil {
		return nil, err
	}
	out := &reply[client.BondScript]{client.BondScript{Descriptor: terms.Descriptor()}}
	for at, w := range c.b.View().Vouchers.All() {
		if w.Terms.Operator == key && slices.Equal(w.Terms.Guardians, terms.Guardians) && w.Terms.Quorum == terms.Quorum {
			out.Body.Address = at
		}
	}
	out.Body.SetAsOf(said.Body.LogIndex)
	return out, nil
}

// faultOf splits the key of a fault into its member and epoch.
func faultOf(key string) (m ledger.MemberID, epoch uint64) {
	id, number, _ := strings.Cut(key, "/")
	_ = m.UnmarshalText([]byte(id)) // the ledger wrote it
	epoch, _ = strconv.ParseUint(number, 10, 64)
	return m, epoch
}

// charged returns the name of the member that a fault concerns.
func (v view) charged(key string) string {
	m, _ := faultOf(key)
	return v.name(m)
}

// chargeOf returns the key of the named member's pending fault, or the name itself if there is none.
func (v view) chargeOf(name string) string {
	for key, f := range v.Faults.All() {
		if f.Due != 0 && v.charged(key) == typed.Clean(name) {
			return key
		}
	}
	return name
}

// evidence submits an evidence file to the ledger.
func (c control) evidence(ctx context.Context, in *struct{ Body client.Evidence }) (*said, error) {
	raw, err := hex.DecodeString(in.Body.Evidence)
	var d ledger.Contradiction
	if err != nil || ledger.Unmarshal(raw, &d) != nil {
		return nil, c.problem(ledger.Malformed, "expected an evidence file that a node wrote about two conflicting approvals")
	}
	return c.say(ctx, ledger.KindEvidence, d, "")
}
