package client

// AutoReturn is what a simple loan pays back without a further request once its debt is repaid.
type AutoReturn struct {
	Collateral  Return  `json:"collateral" doc:"The return of the collateral, including later top-ups."`
	Overpayment *Return `json:"overpayment,omitempty" doc:"The return of any amount repaid beyond the debt. If it is absent, an overpayment stays in the account."`
}

// Return is the automatic return of one asset.
type Return struct {
	Pool    string `json:"pool"`
	To      string `json:"to" doc:"The return address, in CAIP-10 form."`
	MaxFee  string `json:"maxFee" doc:"The maximum fee for one payout, in base units of the pool's asset."`
	State   string `json:"state" enum:"PENDING,CONFIRMING,WAITING,SENDING,COMPLETE,FAILED" doc:"PENDING: the loan is not repaid yet. CONFIRMING: a Bitcoin deposit is not final yet. WAITING: an attempt is scheduled. SENDING: a payout is in progress. COMPLETE: nothing remains that is worth its fee. FAILED: a payout was refunded and will not be repeated, so the owner must withdraw the funds."`
	Waits   string `json:"waits,omitempty" doc:"The code that blocked the last attempt, such as NO_LIQUIDITY."`
	Outflow uint64 `json:"outflow,omitempty" doc:"The number of the latest payout of this return."`
}

// The states of a Return.
const (
	ReturnPending    = "PENDING"
	ReturnConfirming = "CONFIRMING"
	ReturnWaiting    = "WAITING"
	ReturnSending    = "SENDING"
	ReturnComplete   = "COMPLETE"
	ReturnFailed     = "FAILED"
)
