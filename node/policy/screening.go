package policy

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"sync"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/secret"
)

// An operator can have their node query a screening service before it attests a deposit and before it signs a
// payout (spec: outflows §6.5; §10, 50). Screening is disabled by default. It fails closed: without a response,
// this node neither attests the deposit nor signs the payout, and it asks again later.
//
//	POST {"direction":"in"|"out","chain":…,"asset":…,"address":…,"amount":…,"id":…}
//	200  {"allow":true} or {"allow":false,"reason":…}

const (
	screenTimeout = 5 * time.Second
	recheckEvery  = 10 * time.Second
	// maxLetIn bounds the number of remembered verdicts.
	maxLetIn = 100_000
	// spareVerdicts is how many verdicts on deposits are kept beyond the number that is pending. AllowedInflows
	// copies them for every round of attestations.
	spareVerdicts = 1024
)

// Screening is a client of the operator's screening service. A nil screening allows everything.
type Screening struct {
	url    string
	client *http.Client

	mu  sync.Mutex
	in  map[string]bool // allowed deposits, by ID
	out map[string]bool // allowed payouts, by outflow and binding

	failure          string   // see Failing
	answered, failed screened // the last questions about payouts with each result
	failedAt         time.Time
}

// NewScreening returns a client of the service at url, or nil if url is empty.
func NewScreening(url string) *Screening {
	if url == "" {
		return nil
	}
	return &Screening{url: url, client: &http.Client{Timeout: screenTimeout}, in: map[string]bool{}, out: map[string]bool{}}
}

type screened struct {
	Direction string `json:"direction"`
	Chain     string `json:"chain"`
	Asset     string `json:"asset"`
	Address   string `json:"address"`
	Amount    string `json:"amount"` // base units
	ID        string `json:"id"`
}

// Failing returns why the service gave no verdict on the last payout, or an empty string.
func (s *Screening) Failing() string {
	if s == nil {
		return ""
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.failure
}

// Recheck tests a failing service, because after other members have signed the payout, nothing else would show that it
// works again. It repeats the last question that got a verdict, if there is one, since the service may fail only on an
// unusual payout.
func (s *Screening) Recheck(ctx context.Context) {
	s.mu.Lock()
	q, due := cmp.Or(s.answered, s.failed), s.failure != "" && time.Since(s.failedAt) >= recheckEvery
	s.mu.Unlock()
	if due {
		s.ask(ctx, q)
	}
}

// ask returns why the service does not allow a transfer, or an empty string. Only payouts decide whether the service
// counts as failing, because anybody can send a deposit.
func (s *Screening) ask(ctx context.Context, q screened) string {
	why, works := s.query(ctx, q)
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case q.Direction != "out" || ctx.Err() != nil:
	case works:
		s.failure, s.answered = "", q
	default:
		s.failure, s.failed, s.failedAt = why, q, time.Now()
	}
	return why
}

// query is one request of ask. works is true if the service gave a verdict, or rejected only this question.
func (s *Screening) query(ctx context.Context, q screened) (why string, works bool) {
	body, err := json.Marshal(q)
	if err != nil {
		return err.Error(), false
	}
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, s.url, bytes.NewReader(body))
	if err != nil {
		return secret.Hide(err).Error(), false
	}
	r.Header.Set("Content-Type", "application/json")
	resp, err := s.client.Do(r)
	if err != nil {
		return "screening does not answer", false // the error may contain the URL, and with it a password
	}
	defer resp.Body.Close()
	var a struct {
		Allow  bool   `json:"allow"`
		Reason string `json:"reason"`
	}
	if resp.StatusCode != http.StatusOK {
		return fmt.Sprintf("screening answers %d", resp.StatusCode), resp.StatusCode == http.StatusBadRequest || resp.StatusCode == http.StatusUnprocessableEntity
	}
	if err := json.NewDecoder(io.LimitReader(resp.Body, 4096)).Decode(&a); err != nil {
		return "screening answers what is no verdict", false
	}
	if !a.Allow {
		return "screening refuses: " + a.Reason, true
	}
	return "", true
}

// AllowedInflows returns the IDs of the allowed deposits, or nil if nothing is screened.
func (s *Screening) AllowedInflows() map[string]bool {
	if s == nil {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.in)
}

// AskPayouts returns why the service does not allow one of a batch's payouts, or an empty string.
func (s *Screening) AskPayouts(ctx context.Context, v *ledger.State, b ledger.Batch) string {
	if s == nil {
		return ""
	}
	for _, id := range b.Outflows {
		o, _ := v.Outflows.Get(id)
		key := fmt.Sprintf("%d/%d", id, o.Binding)
		if o.Account == "" && o.Return == nil || s.letOut(key) {
			continue
		}
		q := screened{"out", b.Chain, o.Asset, o.To, o.Gross.String(), fmt.Sprint(id)}
		if r := o.Return; r != nil { // It is internal, but its recipient is the account's choice.
			q.Asset, q.Amount = ledger.UnlistedAsset(r.Token), r.Units.String()
		}
		for _, q := range append([]screened{q}, escrowOf(v, o)...) {
			if why := s.ask(ctx, q); why != "" {
				return why
			}
		}
		s.mu.Lock()
		remember(s.out, key)
		s.mu.Unlock()
	}
	return ""
}

func (s *Screening) letOut(key string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.out[key]
}

// remember records a verdict. A full map is cleared, and its verdicts are requested again.
func remember(m map[string]bool, key string) {
	if len(m) >= maxLetIn {
		clear(m)
	}
	m[key] = true
}

// forgetCounted drops the verdicts on deposits that are no longer pending, once there are many.
func (s *Screening) forgetCounted(pending []ledger.InflowFact) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.in) <= len(pending)+spareVerdicts {
		return
	}
	kept := map[string]bool{}
	for _, f := range pending {
		if s.in[f.ID] {
			kept[f.ID] = true
		}
	}
	s.in = kept
}

// maxAsked is how many deposits one call of AskInflows submits.
const maxAsked = 256

// AskInflows asks about the first pending deposits that the service has not allowed yet. It may forget its verdicts
// on deposits that are not pending.
func (s *Screening) AskInflows(ctx context.Context, deposits []ledger.InflowFact) {
	s.forgetCounted(deposits)
	asked := 0
	for _, f := range deposits {
		s.mu.Lock()
		known := s.in[f.ID]
		s.mu.Unlock()
		if known {
			continue
		}
		if asked++; asked > maxAsked || ctx.Err() != nil {
			return
		}
		if s.ask(ctx, screened{"in", f.Chain, f.Asset, f.Address, f.Amount.String(), f.ID}) != "" {
			continue
		}
		s.mu.Lock()
		remember(s.in, f.ID)
		s.mu.Unlock()
	}
}
