package address

import (
	"errors"
	"strings"
	"testing"
)

func TestAutoReturnLines(t *testing.T) {
	const wallet = "eip155:1:0x71C7656EC7ab88b098defB751B7401B5f6d8976F"
	g := &Grammar{Brand: "Coffer", Chains: []string{"eip155:1"}, Pools: map[string]Asset{
		"eth": {Symbol: "ETH", Decimals: 18, Chain: "eip155:1"}, "usdt.eth": {Symbol: "USDT", Decimals: 6, Chain: "eip155:1"},
	}}
	at, err := ParseCAIP10(wallet)
	if err != nil {
		t.Fatal(err)
	}
	c := Command{
		Action: ActionOpenLoan, Collateral: g.Amount("eth", "5"), CollateralPool: "eth", Amount: g.Amount("usdt.eth", "5"), Pool: "usdt.eth",
		To: at, MaxFee: g.Amount("usdt.eth", "1"), RefundTo: at, Signer: at, Cluster: "test/" + strings.Repeat("0", 32),
	}
	c.Account = LoanID(c.Cluster, at, 0)
	plain := g.Render(&c)
	with := func(lines string) string { return strings.Replace(plain, "\nAccount: ", "\n"+lines+"\nAccount: ", 1) }

	c.AutoReturn = true
	for lines, to := range map[string]CAIP10{"Auto-return: yes\nOverpayment to: none": {}, "Auto-return: yes\nOverpayment to: " + wallet: at} {
		c.OverpaymentTo = to
		if got, err := g.Parse(with(lines)); err != nil || *got != c {
			t.Errorf("%q: %+v, %v", lines, got, err)
		}
	}
	if data, _ := g.TypedData(at, &c); !strings.Contains(string(data), `"autoReturn":"yes","overpaymentTo":"`) {
		t.Errorf("typed data does not cover the lines: %s", data)
	}
	for _, lines := range []string{"Auto-return: yes", "Overpayment to: none", "Auto-return: no\nOverpayment to: none", "Overpayment to: none\nAuto-return: yes"} {
		if _, err := g.Parse(with(lines)); !errors.Is(err, ErrMalformed) {
			t.Errorf("%q: %v", lines, err)
		}
	}
}
