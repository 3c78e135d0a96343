package ledger

import (
	"slices"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/payouts"
)

// The return of an unlisted token, which payouts/ethereum_return.go describes.
type (
	// TokenReturn is the content of an outflow of the kind OutflowReturn.
	TokenReturn = core.TokenReturn
	// ReturnResult says how a return has ended.
	ReturnResult = core.ReturnResult
)

// The outflow kind, gas limit, results and events of a return.
const (
	OutflowReturn        = core.OutflowReturn
	ReturnGas            = payouts.ReturnGas
	ReturnSent           = core.ReturnSent
	ReturnUnconfirmed    = core.ReturnUnconfirmed
	ReturnReverted       = core.ReturnReverted
	ReturnCancelled      = core.ReturnCancelled
	EventReturnRequested = payouts.EventReturnRequested
	EventReturnEnded     = payouts.EventReturnEnded
)

// UnlistedAsset returns the Asset of a Payment that transfers an unlisted token.
func UnlistedAsset(token string) string { return payouts.UnlistedAsset(token) }

// QuoteReturn returns the fee of a return from an address, in the asset of a pool on the same network, and a
// Max fee that a user can safely sign.
func (s *State) QuoteReturn(at, pool string) (fee, suggested fixed.Int, code Code) {
	return payoutsOf(s).QuoteReturn(at, pool)
}

// OpenReturns returns the returns that have not ended.
func (s *State) OpenReturns() []Outflow { return payoutsOf(s).OpenReturns() }

// ReturnObstacle returns why an account cannot return a token from an address on a chain now, as a code and a
// sentence for the user. It does not consider the recipient or the fee.
func (s *State) ReturnObstacle(id AccountID, chain, at, token string) (Code, string) {
	if code, why := payoutsOf(s).ReturnObstacle(id, chain, at, token); code != OK {
		return code, why
	}
	native, _ := s.Native(chain)
	switch _, _, paused := s.PausedBy(); {
	case paused || s.haltedFor(native.ID) || s.quenching() || s.AwaitsRefresh() || s.Opening != nil:
		return Halted, "Payouts are stopped at the moment, and so are returns."
	case s.Stalled(chain):
		return Halted, "The network has an outage."
	}
	return OK, ""
}

// returnToken starts the return that a request asks for. Parsing has checked that the recipient is on the fee
// pool's network.
func (x *execution) returnToken(r Request) Code {
	s := x.s
	pool, ok := s.Pools.get(r.Pool)
	if !ok {
		return UnknownPool
	}
	if r.refused || r.To.Chain() != r.From.Chain() || r.To.Address == r.Token || payoutsOf(s).RefusedDestination(r.account, r.To) {
		return DestinationRefused
	}
	if !s.Payouts.at(r.account).Allows(r.To.String(), s.Millis) {
		return DestinationNotList
	}
	if code, _ := s.ReturnObstacle(r.account, pool.Chain, r.From.Address, r.Token); code != OK {
		return code
	}
	content := TokenReturn{Account: r.account, Token: r.Token, Units: must(fixed.Parse(r.Units)), FeePool: r.Pool}
	return x.payouts().StartReturn(content, r.From.Address, r.To.Address, must(fixed.Parse(r.MaxFee.Units)))
}

// returnNumbers is refusalNumbers for a return. It returns false if the usual numbers apply.
func (s *State) returnNumbers(r Request, code Code) (limit, found string, ok bool) {
	if r.Action != address.ActionReturnToken {
		return "", "", false
	}
	if fee, _, quoted := s.QuoteReturn(r.From.Address, r.Pool); quoted == OK {
		found = fee.String()
	}
	switch code {
	case FeeTooHigh:
		return r.MaxFee.Units, found, true
	case InsufficientBalance:
		return lendingOf(s).SuppliedIn(r.account, r.Pool).String(), found, true
	}
	return "", "", slices.Contains([]Code{OutflowCap, NoLiquidity, DeficitLimit, HealthFactor, MaxLTV, NoCollateral}, code)
}

func (h *payoutsHost) TokenProposed(chain, token string) bool {
	for _, b := range h.Ballots.All() {
		if p := b.Proposal; p.Kind == ProposeAsset && p.Add.Asset.Chain == chain && p.Add.Asset.Token == token {
			return true
		}
	}
	return false
}
