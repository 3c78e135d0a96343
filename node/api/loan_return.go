package api

import (
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/api/client"
)

// autoReturn is the automatic return of an account's simple loan, or nil if it asked for none.
func (v view) autoReturn(id ledger.AccountID) *client.AutoReturn {
	var out *client.AutoReturn
	for _, r := range v.Returns(id) {
		leg := client.Return{Pool: r.Pool, To: r.To, MaxFee: r.MaxFee.String(), State: string(r.State), Waits: string(r.Waits), Outflow: r.Outflow}
		if out == nil {
			out = &client.AutoReturn{Collateral: leg}
		} else {
			out.Overpayment = &leg
		}
	}
	return out
}

// badAutoReturn says why the text of c would not have the automatic return that c asks for,
// or returns "".
func (v view) badAutoReturn(c *address.Command) string {
	switch {
	case c.OverpaymentTo != (address.CAIP10{}) && !c.AutoReturn:
		return "overpaymentTo requires autoReturn"
	case c.AutoReturn && c.Action != address.ActionOpenLoan:
		return "autoReturn applies only to Open loan"
	case c.AutoReturn && !v.Grammar().OffersAutoReturn():
		return client.ErrNoAutoReturn.Error()
	}
	return ""
}
