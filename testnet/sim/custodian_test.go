package sim

import "testing"

// Custodians keep, return and steal coins while members crash, lie and are replaced, and chains fork.
func TestCustodians(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("a run of half the length has too few placements")
	}
	configs := []Config{{Seed: 6, Steps: 800, Chains: 2, Custodians: true, Churn: true}}
	for i := range uint64(*seeds) {
		configs = append(configs, Config{Seed: *first + i, Steps: *steps, Chains: 2, Custodians: true, lending: i%3 == 1, Churn: i%3 == 2})
	}
	cover(t, configs, func(all Totals) map[string]int {
		t.Logf("%+v", all.Custodians)
		return map[string]int{
			"kept coin": all.CoinsKept, "returned coin": all.CoinsReturned, "fee": all.CustodianFees, "gift": all.CustodianGifts,
			"recall of a spent coin": all.SpentRecalls, "recall of a coin spent unconfirmed": all.SpentUnconfirmed,
			"recall for utilization": all.UtilizationRecalls, "default": all.Defaults, "reimbursement": all.Reimbursements,
			"kill": all.Kills, "reorganization": all.Reorgs, "new epoch": all.Flips - all.Runs,
		}
	})
}
