package pricefile

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
	"unicode/utf16"
)

var start = time.Date(2024, time.August, 25, 13, 0, 0, 0, time.UTC) // 1724590800

func utf16LE(text string) string {
	out := []byte{0xff, 0xfe}
	for _, unit := range utf16.Encode([]rune(text)) {
		out = append(out, byte(unit), byte(unit>>8))
	}
	return string(out)
}

func mustParse(t *testing.T, text string) *Series {
	t.Helper()
	s, err := Parse("prices.csv", []byte(text))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestSinglePrices(t *testing.T) {
	for name, text := range map[string]string{
		"header":               "time,price\n1724590800,1234.5\n1724590860,1200\n",
		"no header":            "1724590800,1234.5\n1724590860,1200",
		"BOM and CRLF":         "\ufefftime,price\r\n1724590800,1234.5\r\n1724590860,1200\r\n",
		"BOM without header":   "\ufeff1724590800,1234.5\r1724590860,1200\r",
		"UTF-16 with tabs":     utf16LE("Time\tPrice\r\n2024-08-25 13:00\t1234.5\r\n2024-08-25 13:01\t1200\r\n"),
		"Windows code page":    "Zeit;Kurs in \x80\n25.08.2024 13:00;1.234,50 \x80\n25.08.2024 13:01;1.200,00 \x80\n",
		"separator hint":       "sep=;\ntime;price\n1724590800;1234,5\n1724590860;1200\n",
		"quoted thousands":     "\"Date\",\"Price\"\n\"08/25/2024 1:00 PM\",\"$1,234.50\"\n\"08/25/2024 1:01 PM\",\"$1,200.00\"\n",
		"quoted decimal comma": "1724590800,\"1234,5\"\n1724590860,\"1200\"\n",
		"spaced thousands":     "25/08/24 13:00;1\u202f234,5\n25/08/24 13:01;1 200\n",
		"Swiss thousands":      "1724590800;1'234.5\n1724590860;1'200\n",
		"spaces":               "1724590800   1234.5\n1724590860   1200\n",
		"milliseconds":         "1724590800000,1234.5\n1724590860000,1200\n",
		"microseconds":         "1724590800000000,1234.5\n1724590860000000,1200\n",
		"fractional seconds":   "1724590800.0,1.2345E+03\n1724590860.0,1.2e3\n",
		"grouped Unix time":    "1.724.590.800;1234,5\n1.724.590.860;1200\n",
		"time zones":           "2024-08-25T15:00:00+02:00,1234.5\n2024-08-25T07:31:00.000-0530,1200\n",
		"month names":          "\"Aug 25, 2024 13:00\",1234.5\n25-Aug-24 13:01:00 UTC,1200\n",
		"serial days":          "45529.54166667,1234.5\n45529.54236111,1200\n",
		"date and time apart":  "Date,Time,Price\n20240825,13:00:00,1234.5\n20240825,13:01:00,1200\n",
		"newest first":         "time,price\n1724590860,1200\n1724590800,1234.5\n",
		"price first":          "price,time\n1234.5,1724590800\n1200,1724590860\n",
		"row numbers":          ",time,btc\n0,1724590800,1234.5\n1,1724590860,1200\n",
		"extra columns":        "snapped_at,market_cap,price,total_volume\n2024-08-25 13:00:00 UTC,9,1234.5,7\n2024-08-25 13:01:00 UTC,9,1200,7\n",
		"titles and notes":     "Bitcoin\nExported,2024-09-01\n\n# USD\ntime,price,,\n1724590800,1234.5,,\n,,,\n1724590860,1200,,\nSource: an exchange\n",
		"joined downloads":     "time,price\n1724590800,1234.5\ntime,price\n1724590800,1234.5\n1724590860,1200\n",
		"gas in wei":           "Date(UTC),UnixTimeStamp,Value (Wei)\n8/25/2024,1724590800,1234500000000\n8/25/2024,1724590860,1200000000000\n",
	} {
		t.Run(name, func(t *testing.T) {
			s := mustParse(t, text)
			if !s.Start().Equal(start) || !s.End().Equal(start.Add(2*time.Minute)) {
				t.Errorf("the series covers %s to %s", s.Start(), s.End())
			}
			if first, second := s.At(start.Add(59*time.Second), Low), s.At(start.Add(time.Minute), Low); first != 1234.5 || second != 1200 {
				t.Errorf("the prices are %g and %g, want 1234.5 and 1200", first, second)
			}
		})
	}
}

func TestCandles(t *testing.T) {
	for name, text := range map[string]string{
		"header": "time,open,high,low,close\n1724590800,100,110,80,90\n1724590860,90,96,88,95\n",
		"Binance klines": "1724590800000,100.00000000,110.00000000,80.00000000,90.00000000,12.5,1724590859999,1200.1,31,6.1,600.2,0\n" +
			"1724590860000,90.00000000,96.00000000,88.00000000,95.00000000,3.5,1724590919999,310.7,12,1.1,99.2,0\n",
		"Binance with header": "open_time,open,high,low,close,volume,close_time,quote_volume,count\n" +
			"1724590800000000,100,110,80,90,1,1724590859999999,1,3\n1724590860000000,90,96,88,95,1,1724590919999999,1,3\n",
		"Coinbase order": "1724590860,88,96,90,95,1\n1724590800,80,110,100,90,1\n",
		"Bitfinex order": "1724590800000,100,90,110,80,1\n1724590860000,90,95,96,88,1\n",
		"link and symbol": "https://example.com\nunix,date,symbol,open,high,low,close,Volume BTC\n" +
			"1724590860,2024-08-25 13:01:00,BTC/USD,90,96,88,95,1\n1724590800,2024-08-25 13:00:00,BTC/USD,100,110,80,90,1\n",
		"price for close": "Date,Price,Open,High,Low,Vol.,Change %\n2024-08-25 13:00,90,100,110,80,1.2K,-10%\n2024-08-25 13:01,95,90,96,88,,5%\n",
		"adjusted close":  "Date,Adj Close,Close,High,Low,Open\n2024-08-25 13:00,1,90,110,80,100\n2024-08-25 13:01,1,95,96,88,90\n",
		"several times": "timeClose;timeOpen;open;high;low;close\n2024-08-25T13:00:59.999Z;2024-08-25T13:00:00.000Z;100;110;80;90\n" +
			"2024-08-25T13:01:59.999Z;2024-08-25T13:01:00.000Z;90;96;88;95\n",
		"closing time only": "close_time,open,high,low,close\n1724590860,100,110,80,90\n1724590920,90,96,88,95\n",
		"German header":     "Datum;Eröffnung;Hoch;Tief;Schluss\n25.08.2024 13:00;100,0;110,0;80,0;90,0\n25.08.2024 13:01;90,0;96,0;88,0;95,0\n",
	} {
		t.Run(name, func(t *testing.T) {
			s := mustParse(t, text)
			var got []float64
			for _, seconds := range []time.Duration{0, 15, 30, 45, 60, 120} {
				got = append(got, s.At(start.Add(seconds*time.Second), Low))
			}
			got = append(got, s.At(start.Add(30*time.Second), High))
			if want := "[100 90 80 85 90 95 110]"; fmt.Sprint(got) != want || !s.Start().Equal(start) {
				t.Errorf("the prices from %s are %v, want %s", s.Start(), got, want)
			}
		})
	}
}

func TestPriceThatLooksLikeASpreadsheetDate(t *testing.T) {
	if s := mustParse(t, "54018.5,2024-08-25 13:00\n53100,2024-08-25 13:01\n"); !s.Start().Equal(start) || s.At(start, Low) != 54018.5 {
		t.Errorf("the series starts with %g at %s", s.At(start, Low), s.Start())
	}
}

func TestOrderOfDayAndMonth(t *testing.T) {
	for _, text := range []string{
		"05/08/2024 23:00,1\n06/08/2024 00:00,2\n", "08/05/2024 23:00,1\n08/06/2024 00:00,2\n", "05.08.2024 23:00,1\n05.08.2024 23:30,2\n",
	} {
		if got := mustParse(t, text).Start().Format(time.DateTime); got != "2024-08-05 23:00:00" {
			t.Errorf("%q starts at %s", text, got)
		}
	}
	if _, err := ParseTime("05/08/2024"); err == nil {
		t.Error("an ambiguous date was accepted")
	}
}

func TestErrorsNameTheFileLineAndCause(t *testing.T) {
	const header = "time,price\n1724590800,100\n"
	for text, want := range map[string]string{
		"":                            "the file is empty",
		"PK\x03\x04":                  "a ZIP archive",
		`[[1724590800,1]]`:            "is JSON",
		"time,price\nnoon,5\n":        "line 2: expected a time and a price",
		header:                        "line 2 is the only row",
		header + "1724590860,n/a\n":   `line 3, column 2: the price "n/a" is not a number`,
		header + "1724590860,NaN\n":   "line 3, column 2",
		header + "1724590860,1e999\n": "is too large",
		header + "1724590860,0\n":     "must be above zero",
		header + "1724590860,-3\n":    "must be above zero",
		header + "1724590860\n":       "line 3 has no value in column 2",
		header + "1724590860,99,5\n":  "line 3 has 3 columns instead of 2",
		header + "1724590800,99\n":    "line 3 has the same time as line 2",
		header + "2024-02-30,99\n":    "line 3, column 1: \"2024-02-30\" is a date that does not exist",
		header + "17245,99\n":         "line 3, column 1: \"17245\" is not a time",
		header + "noon,99\n":          "line 3, column 1: \"noon\" is not a time",
		"time,price\n1724590740,\n" + header[11:] + "1724590860,1\n": "line 2: expected a time and a price",
		"1724590740,oops\n" + header[11:]:                            "line 1: expected a time and a price",
		"t,o,h,l,c\n1724590800,n/a,9,9,9\n1724590860,9,9,9,9\n":      `line 2, column 2: the price "n/a" is not a number`,
		header + "1724590860,9,\"low\n1724590920,9\n":                "line 3, column 3: a quotation mark is not closed",
		"1.72459E+12,1\n1.72459E+12,2\n":                             "a spreadsheet has rounded",
		"05/08/2024 10:00,1\n05/08/2024 11:00,2\n":                   "may start with the day or the month",
		"1724590800;1,234\n1724590860;1,200\n":                       "may have decimals or a thousands separator",
		"1724590800;1,5\n1724590860;1.25\n":                          "line 2, column 2: the price \"1.25\" does not have the decimal mark",
		"time,btc,eth\n1724590800,1,2\n1724590860,1,2\n":             "not clear which is the price",
		"t,o,h,l,c\n1724590800,9,8,10,9\n1724590860,9,9,9,9\n":       "line 2: open 9, high 8, low 10 and close 9 do not form a candle",
		header + strings.Repeat("9", 5_000):                          "line 3 is longer than the limit",
		strings.Repeat("1,1\n", maxRows+1):                           "but the limit is 600000",
	} {
		_, err := Parse("prices.csv", []byte(text))
		if err == nil || !strings.HasPrefix(err.Error(), "prices.csv: ") || !strings.Contains(err.Error(), want) {
			t.Errorf("%.60q: got %v, want %s", text, err, want)
		}
	}
}

func TestReadRejectsAHugeFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "huge.csv")
	if err := os.WriteFile(path, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Truncate(path, maxBytes+1); err != nil {
		t.Fatal(err)
	}
	if _, err := Read(path); err == nil || !strings.Contains(err.Error(), "huge.csv") || !strings.Contains(err.Error(), "limit") {
		t.Errorf("got %v, want an error with the file and the limit", err)
	}
}

func TestLongestGap(t *testing.T) {
	s := mustParse(t, "1724590800,1\n1724590860,1\n1724590920,1\n1724594520,1\n")
	if at, gap := s.LongestGap(s.Start(), s.End()); gap != time.Hour || !at.Equal(start.Add(2*time.Minute)) {
		t.Errorf("the gap is %s from %s", gap, at)
	}
	if _, gap := s.LongestGap(start, start.Add(time.Minute)); gap != 0 {
		t.Errorf("a gap of %s outside the period was reported", gap)
	}
}

// A damaged file gives an error or a usable series, and never a panic.
func TestDamagedFiles(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	samples := []string{
		"time,open,high,low,close\n1724590800,100,110,80,90\n1724590860,90,96,88,95\n",
		"Title\nDate;Time;Price\n25/08/2024;13:00;\"1.234,5\"\n26 Aug 2024;1:01 pm;1200\n",
	}
	const alphabet = "\n\n,,;\t\" #.-:/e019x"
	for i := range 500 {
		text := []byte(samples[i%len(samples)])
		for range 1 + random.IntN(5) {
			text[random.IntN(len(text))] = alphabet[random.IntN(len(alphabet))]
		}
		if s, err := Parse("prices.csv", text); err == nil && (!s.Start().Before(s.End()) || !(s.At(s.End(), Low) > 0)) {
			t.Fatalf("%q gives an unusable series", text)
		}
	}
}
