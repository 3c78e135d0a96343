package client

// AutoReturn is what a simple loan pays back without a further request once its debt is repaid.
type AutoReturn struct {
	Collateral  Return  `json:"collateral" doc:"the collateral, including later top-ups"`
	Overpayment *Return `json:"overpayment,omitempty" doc:"what was repaid beyond the debt; absent: it stays in the account"`
}

// Return is the automatic return of one asset.
type Return struct {
	Pool    string `json:"pool"`
	To      string `json:"to" doc:"CAIP-10"`
	MaxFee  string `json:"maxFee" doc:"most that one payout may cost, in base units of the pool's asset"`
	State   string `json:"state" enum:"PENDING,CONFIRMING,WAITING,SENDING,COMPLETE,FAILED" doc:"PENDING: the loan is not repaid yet. CONFIRMING: a Bitcoin deposit is not final yet. WAITING: an attempt is scheduled. SENDING: a payout is under way. COMPLETE: nothing is left that is worth its fee. FAILED: a payout was refunded and is not repeated, so the owner has to withdraw"`
	Waits   string `json:"waits,omitempty" doc:"code that blocked the last attempt, such as NO_LIQUIDITY"`
	Outflow uint64 `json:"outflow,omitempty" doc:"the newest payout of this return"`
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
