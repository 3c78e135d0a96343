package stress

import (
	"cmp"
	_ "embed"
	"fmt"
	"html/template"
	"io"
	"math"
	"slices"
	"strings"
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

// The plot area of a chart, in the units of its SVG view box. report.html draws the axes around it.
const (
	plotWidth, plotHeight = 400, 170
	chartColors           = 6
)

// measure is a quantity that a chart shows over time.
type measure struct {
	name  string
	value func(sample) float64
}

// chart is a line chart, ready for the template.
type chart struct {
	Title, Unit    string
	Lines          []chartLine
	XTicks, YTicks []tick
	Shading        string // SVG path
}

type chartLine struct {
	Name, Points string
	Color        int
}

type tick struct{ Position, Label string }

func newChart(title, unit string, timeline []sample, measures ...measure) chart {
	c := chart{Title: title, Unit: unit}
	var low, high float64
	for _, m := range measures {
		for _, s := range timeline {
			low, high = min(low, m.value(s)), max(high, m.value(s))
		}
	}
	step := roundStep(max(high-low, 0.1) / 5)
	first, last := math.Floor(low/step), max(math.Ceil(high/step), 1)
	y := func(value float64) float64 { return plotHeight * (last - value/step) / (last - first) }
	for n := first; n <= last; n++ {
		c.YTicks = append(c.YTicks, tick{fmt.Sprintf("%.1f", y(n*step)), grouped(n * step)})
	}

	total := minutes(len(timeline))
	for _, interval := range []float64{1, 5, 15, 30, 60, 120, 240, 480, 720, 1440} {
		if total/interval > 7 {
			continue
		}
		for at := 0.0; at <= total; at += interval {
			label := fmt.Sprintf("%g h", at/60)
			if interval < 60 {
				label = fmt.Sprintf("%g min", at)
			}
			c.XTicks = append(c.XTicks, tick{fmt.Sprintf("%.1f", plotWidth*at/total), label})
		}
		break
	}

	for i, m := range measures {
		var points strings.Builder
		for _, s := range extremes(timeline, m) {
			fmt.Fprintf(&points, "%.1f,%.1f ", plotWidth*s.elapsed.Minutes()/total, y(m.value(s)))
		}
		// Equal lines would hide each other, so they share one entry of the legend.
		if same := slices.IndexFunc(c.Lines, func(l chartLine) bool { return l.Points == points.String() }); same >= 0 {
			c.Lines[same].Name += ", " + m.name
			continue
		}
		c.Lines = append(c.Lines, chartLine{Name: m.name, Points: points.String(), Color: i % chartColors})
	}
	return c
}

// roundStep returns the smallest distance of the form 1, 2 or 5 times a power of ten that is at least least.
func roundStep(least float64) float64 {
	power := math.Pow10(int(math.Floor(math.Log10(least))))
	for _, factor := range []float64{1, 2, 5} {
		if factor*power >= least {
			return factor * power
		}
	}
	return 10 * power
}

// extremes keeps the lowest and highest sample of each unit of width, so that a brief low stays visible.
func extremes(timeline []sample, m measure) (kept []sample) {
	byValue := func(a, b sample) int { return cmp.Compare(m.value(a), m.value(b)) }
	for group := range slices.Chunk(timeline, len(timeline)/plotWidth+1) {
		first, second := slices.MinFunc(group, byValue), slices.MaxFunc(group, byValue)
		if second.elapsed < first.elapsed {
			first, second = second, first
		}
		kept = append(kept, first, second)
	}
	return slices.CompactFunc(kept, func(a, b sample) bool { return a.elapsed == b.elapsed })
}

// shaded marks the rounds without liquidations.
func (c chart) shaded(timeline []sample) chart {
	var path strings.Builder
	x := func(round int) float64 { return plotWidth * float64(round) / float64(len(timeline)) }
	for from := 0; from < len(timeline); from++ {
		to := from
		for to < len(timeline) && timeline[to].blocked {
			to++
		}
		if to > from {
			fmt.Fprintf(&path, "M%.2f 0H%.2fV%dH%.2fZ", x(from), x(to), plotHeight, x(from))
		}
		from = to
	}
	c.Shading = path.String()
	return c
}
