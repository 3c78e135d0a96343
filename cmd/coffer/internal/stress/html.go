package stress

import (
	_ "embed"
	"html/template"
	"io"
)

//go:embed report.html
var pageSource string

// WriteHTML writes the report as one page that has no scripts and loads nothing else.
func (r *Result) WriteHTML(out io.Writer) error {
	page, err := template.New("report").Parse(pageSource)
	if err != nil {
		return err
	}
	return page.Execute(out, map[string]any{"Setup": r.setup(), "Findings": r.findings(), "Notes": r.Notes, "Charts": r.charts()})
}

func (r *Result) charts() []chart {
	ofDebt := func(usd func(sample) float64) func(sample) float64 {
		return func(s sample) float64 { return 100 * usd(s) / r.DebtUSD }
	}
	var prices []measure
	for i, id := range r.assets {
		prices = append(prices, measure{id, func(s sample) float64 { return 100 * s.prices[i] }})
	}
	return []chart{
		newChart("Prices", "Percent of the first price", r.timeline, prices...),
		newChart("Losses", "Percent of the initial debt", r.timeline,
			measure{"Borrowers' losses", ofDebt(func(s sample) float64 { return s.borrowerLoss })},
			measure{"Bad debt", ofDebt(func(s sample) float64 { return s.badDebt })}),
		newChart("Liquidation capacity", "Percent of the initial debt. Shaded: no liquidations.", r.timeline,
			measure{"Liquidator's funds", ofDebt(func(s sample) float64 { return s.funds })},
			measure{"Debt of unhealthy loans", ofDebt(func(s sample) float64 { return s.unhealthyDebt })}).shaded(r.timeline),
		newChart("Unpaid withdrawals", "USD", r.timeline,
			measure{"Lenders", func(s sample) float64 { return s.lendersUnpaid }},
			measure{"Liquidator", func(s sample) float64 { return s.liquidatorUnpaid }}),
		newChart("Gas", "Gwei", r.timeline, measure{"Ethereum's base fee", func(s sample) float64 { return s.gwei }}),
	}
}
