package api

import (
	"cmp"
	"slices"
	"strings"
	"sync"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/api/client"
)

// rankedDebt is a place in the list of loans at risk, ordered by debt.
type rankedDebt struct {
	value   fixed.Int // USD · 10⁸
	account ledger.AccountID
}

func (a rankedDebt) compare(b rankedDebt) int {
	return cmp.Or(b.value.Cmp(a.value), cmp.Compare(a.account, b.account))
}

// debtRanking caches that list for all callers, because building it values every loan at risk. It is rebuilt only
// in a new second of ledger time, or when the number of unhealthy accounts has changed.
type debtRanking struct {
	mu        sync.Mutex
	second    uint64
	unhealthy int
	list      []rankedDebt
	values    map[ledger.AccountID]fixed.Int
}

// after returns the loans that follow a cursor, or all of them for the zero value. The result must not be changed.
func (r *debtRanking) after(v view, cursor rankedDebt) []rankedDebt {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.second != v.Time() || r.unhealthy != v.Dips.Len() {
		r.second, r.unhealthy, r.values, r.list = v.Time(), v.Dips.Len(), v.DebtsAtRisk(), nil
		for id, value := range r.values {
			r.list = append(r.list, rankedDebt{value, id})
		}
		slices.SortFunc(r.list, rankedDebt.compare)
	}
	if cursor.account == "" {
		return r.list
	}
	// Interest and prices move similar debts together, so the cursor follows its loan. A fall of more than 1% is
	// taken for a repayment, and following that would skip other loans.
	if now := r.values[cursor.account]; !fixed.Product(now, fixed.New(100)).Less(fixed.Product(cursor.value, fixed.New(99))) {
		cursor.value = now
	}
	i, found := slices.BinarySearchFunc(r.list, cursor, rankedDebt.compare)
	if found {
		i++
	}
	return r.list[i:]
}

// atRiskByDebt returns a page of pooled and escrow loans, the largest debts first.
func (s *server) atRiskByDebt(v view, debts *debtRanking, in *atRiskInput) (*client.AtRisk, error) {
	var last rankedDebt
	if in.Cursor != "" {
		text, account, _ := strings.Cut(in.Cursor, "-")
		value, badValue := fixed.Parse(text)
		if _, err := client.ParseAccount(account); err != nil || badValue != nil {
			return nil, s.badCursor()
		}
		last = rankedDebt{value, account}
	}
	out := &client.AtRisk{Accounts: []client.AtRiskAccount{}, Order: client.OrderByDebt}
	page := debts.after(v, last)
	if n := min(max(in.Limit, 1), maxPage); len(page) > n {
		page, out.Next = page[:n], page[n-1].value.String()+"-"+page[n-1].account
	}
	var pooled []ledger.AccountID
	for _, d := range page {
		if e, escrowed := v.Escrows.Get(d.account); !escrowed {
			pooled = append(pooled, d.account)
		} else if e.Phase == ledger.EscrowActive {
			out.Escrows = append(out.Escrows, v.escrowAtRisk(d.account))
		}
	}
	for _, r := range v.AtRiskAmong(pooled) {
		out.Accounts = append(out.Accounts, atRiskAccount(r))
	}
	return out, nil
}
