package client_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/node/api/client"
)

func TestStatementSplitsARowByBalanceAndFee(t *testing.T) {
	row := client.HistoryRow{Final: true, Kind: "repay", Symbol: "ETH", Decimals: 18, Price: "250000000000", Inflow: "in", Fee: "1000000000000"}
	overpaid := row
	overpaid.OwedChange, overpaid.SuppliedChange = "-2000000000000000000", "1"
	for _, c := range []struct {
		row  client.HistoryRow
		want []string
	}{
		{overpaid, []string{
			"deposit-fee,ETH,-0.000001,0.00,2500,debt", "repayment,ETH,2.000001,5000.00,2500,debt", "repayment,ETH,0.000000000000000001,0.00,2500,supplied",
		}},
		{row, []string{"deposit-fee,ETH,-0.000001,0.00,2500,supplied", "repayment,ETH,0.000001,0.00,2500,supplied"}},
		{client.HistoryRow{Kind: "withdraw", State: "PLANNED", Amount: "5", Fee: "1"}, nil},
	} {
		var got []string
		for _, line := range c.row.Statement() {
			got = append(got, strings.Join(line[1:7], ","))
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%+v: %q, want %q", c.row, got, c.want)
		}
	}
}

func TestTextInExportsIsNoFormula(t *testing.T) {
	for text, want := range map[string]string{
		"=1+1": "'=1+1", "+1": "'+1", "-A1": "'-A1", "@A1": "'@A1", " =1": " '=1", "\t=1": "\t'=1", "a;=1": "a;'=1", "a\r=1": "a\r'=1", "a-b=c": "a-b=c",
	} {
		x := client.HistoryRow{Final: true, Kind: "suspense", SuspenseChange: "-1", Symbol: text, Pool: text, TxID: text, Note: text}
		for _, cells := range [][]string{x.Statement()[0], x.Columns()} {
			if n := len(slices.DeleteFunc(slices.Clone(cells), func(cell string) bool { return cell != want })); n != 4 {
				t.Errorf("%q is written as %q, want four cells %q", text, cells, want)
			}
		}
		if amount := x.Statement()[0][3]; amount != "-1" {
			t.Errorf("the amount is %q, want a plain number", amount)
		}
	}
}
