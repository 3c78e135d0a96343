package pricefile

import (
	"errors"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/coffer-network/coffer/ledger/address/typed"
)

const clockPattern = `(\d{1,2}):(\d\d)(?::(\d\d)([.,]\d+)?)?\pZ*([ap]\.?m\.?)?\pZ*(?:z|utc|gmt)?\pZ*(?:([-+])(\d\d?):?(\d\d)?)?(?: utc)?`

var (
	// unixTime matches seconds, milliseconds, microseconds and nanoseconds from 2001 on.
	unixTime = regexp.MustCompile(`^[1-3]\d{9}(\d{3}){0,3}([.,]\d+)?$`)

	// serialDay matches a spreadsheet's count of days from 2009 to 2064.
	serialDay = regexp.MustCompile(`^[45]\d{4}([.,]\d+)?$`)

	// scientific matches a Unix time that a spreadsheet or a data frame has written as 1.62138E+12.
	scientific = regexp.MustCompile(`^[1-3][.,](\d+)[eE]\+?(0?9|12|15|18)$`)

	// groupedUnixTime matches a Unix time that a spreadsheet has formatted as an amount.
	groupedUnixTime = regexp.MustCompile(`^[1-3]([,.'’\pZ]\d{3}){3,6}([.,]0{1,2})?$`)

	clockOnly    = regexp.MustCompile(`(?i)^` + clockPattern + `$`)
	dateAndClock = regexp.MustCompile(`(?i)^(.*?)(?:(?:t|,?\pZ+(?:at )?)` + clockPattern + `)?$`)
	compactDate  = regexp.MustCompile(`^(20\d\d)([01]\d)([0-3]\d)($|[T ])`)
	compactTime  = regexp.MustCompile(`^(20\d{6})[T ]?([0-2]\d)([0-5]\d)([0-5]\d)Z?$`)
	datePart     = regexp.MustCompile(`\pL+|\d+`)
	dateLetters  = regexp.MustCompile(`^[\pL\d\pZ,./-]+$`)
)

var errNoTime = errors.New("is not a time: expected a Unix time, or a date such as 2024-08-05 13:30")

// dateOrder specifies how to read a date such as 05/08/2024.
type dateOrder bool

const (
	dayFirst   dateOrder = false
	monthFirst dateOrder = true
)

// ParseTime reads a time in one of the formats of a file. A time without a zone is in UTC.
func ParseTime(text string) (time.Time, error) {
	text = typed.Clean(text)
	asDay, dayErr := parseTime(text, dayFirst)
	asMonth, monthErr := parseTime(text, monthFirst)
	switch {
	case dayErr != nil && monthErr != nil:
		return asDay, fmt.Errorf("%s %w", typed.Shown(text), dayErr)
	case dayErr != nil:
		return asMonth, nil
	case monthErr == nil && !asDay.Equal(asMonth):
		return asDay, fmt.Errorf("%s may start with the day or the month: write it as %s", typed.Shown(text), asDay.Format(time.DateOnly))
	}
	return asDay, nil
}

func looksLikeTime(cell string) bool {
	_, dayErr := parseTime(cell, dayFirst)
	_, monthErr := parseTime(cell, monthFirst)
	return !errors.Is(dayErr, errNoTime) || !errors.Is(monthErr, errNoTime)
}

// readTimes sets the time and line of each row. If dates can be read with the day or with the month
// first, it takes the order in which the rows follow each other more closely, and rejects a tie
// between different days.
func readTimes(t *table, cols columns, rows []row) error {
	cell := func(r record) string {
		if cols.clock >= 0 {
			return r.cells[cols.date] + " " + r.cells[cols.clock]
		}
		return r.cells[cols.date]
	}
	readAll := func(order dateOrder) (times []time.Time, err error) {
		parser := timeParser{order: order, parts: map[string]time.Time{}}
		for _, r := range t.records {
			at, err := parser.parse(cell(r))
			if err != nil {
				return times, fmt.Errorf("line %d, column %d: %s %w", r.line, cols.date+1, typed.Shown(cell(r)), err)
			}
			times = append(times, at)
		}
		return times, nil
	}
	times, err := readAll(dayFirst)
	if first := cell(t.records[0]); strings.ContainsAny(first[:min(3, len(first))], "/-") { // Dates with points start with the day.
		other, otherErr := readAll(monthFirst)
		switch {
		case len(other) > len(times), err == nil && otherErr == nil && extent(other) < extent(times):
			times, err = other, otherErr
		case err == nil && otherErr == nil && extent(other) == extent(times) && !other[0].Equal(times[0]):
			err = fmt.Errorf("line %d, column %d: %s may start with the day or the month, and no other row shows which: save the dates with the year first, as in 2024-08-05",
				t.records[0].line, cols.date+1, typed.Shown(first))
		}
	}
	for i, at := range times {
		rows[i].time, rows[i].line = at, t.records[i].line
	}
	return err
}

// timeParser remembers dates and times of day. A long file repeats both, and parsing them is slow.
type timeParser struct {
	order dateOrder
	parts map[string]time.Time
}

func (p timeParser) parse(cell string) (time.Time, error) {
	if beforeColon, _, hasClock := strings.Cut(cell, ":"); hasClock {
		date := strings.TrimRight(beforeColon, "0123456789")
		midnight, dateOK := p.part(date + "00:00")
		clock, clockOK := p.part("1970-01-01 " + cell[len(date):])
		if dateOK && clockOK {
			return midnight.Add(clock.Sub(time.Unix(0, 0))), nil
		}
	}
	return parseTime(cell, p.order)
}

func (p timeParser) part(text string) (time.Time, bool) {
	at, known := p.parts[text]
	if !known {
		var err error
		if at, err = parseTime(text, p.order); err != nil {
			return at, false
		}
		p.parts[text] = at
	}
	return at, true
}

func extent(times []time.Time) time.Duration {
	return slices.MaxFunc(times, time.Time.Compare).Sub(slices.MinFunc(times, time.Time.Compare))
}

// parseTime reads a time. Its error completes a sentence about the cell.
func parseTime(cell string, order dateOrder) (time.Time, error) {
	switch {
	case unixTime.MatchString(cell):
		return fromUnix(cell), nil
	case groupedUnixTime.MatchString(cell):
		groups := slices.DeleteFunc(datePart.FindAllString(cell, -1)[1:], func(group string) bool { return len(group) != 3 })
		return fromUnix(cell[:1] + strings.Join(groups, "")), nil
	case scientific.MatchString(cell):
		decimals := scientific.FindStringSubmatch(cell)[1]
		if len(decimals) < 7 { // Dropped zeros at the end cannot be told from lost digits.
			return time.Time{}, errors.New("is a Unix time that a spreadsheet has rounded: use the original file, or format the column as a number before you save it")
		}
		return fromUnix(cell[:1] + decimals + "00"), nil
	case serialDay.MatchString(cell):
		days, _ := strconv.ParseFloat(strings.Replace(cell, ",", ".", 1), 64) // The pattern admits only numbers.
		return time.Date(1899, time.December, 30, 0, 0, 0, 0, time.UTC).Add(time.Duration(math.Round(days*86_400)) * time.Second), nil
	}
	cell = compactDate.ReplaceAllString(compactTime.ReplaceAllString(cell, "$1 $2:$3:$4"), "$1-$2-$3$4")
	m := dateAndClock.FindStringSubmatch(cell)
	if m == nil {
		return time.Time{}, errNoTime
	}
	date, err := parseDate(m[1], order)
	if err != nil {
		return date, err
	}
	hour, minute, second := integer(m[2]), integer(m[3]), integer(m[4])
	if half := strings.ToLower(m[6]); half != "" && hour <= 12 {
		if hour %= 12; half[0] == 'p' {
			hour += 12
		}
	}
	if hour > 24 || minute > 59 || second > 60 {
		return date, errors.New("has a time of day that does not exist")
	}
	offset := integer(m[7]+m[8])*60 + integer(m[7]+m[9])
	millis := integer((strings.TrimLeft(m[5], ".,") + "000")[:3])
	return date.Add(time.Duration(hour*60+minute-offset)*time.Minute + time.Duration(second*1000+millis)*time.Millisecond), nil
}

// integer reads digits that a pattern has matched. An empty match is 0.
func integer(digits string) int {
	n, _ := strconv.Atoi(digits)
	return n
}

// fromUnix reads a Unix time in any unit, to the millisecond. Its first ten digits are the seconds.
func fromUnix(text string) time.Time {
	fraction := strings.TrimLeft(text[10:], ".,") + "000"
	return time.Unix(int64(integer(text[:10])), int64(integer(fraction[:3]))*1e6).UTC()
}

// parseDate reads a date whose month is a number or an English name.
func parseDate(text string, order dateOrder) (time.Time, error) {
	var numbers []string
	month := 0
	for _, part := range datePart.FindAllString(strings.ToLower(text), -1) {
		named := nameIndex(part, "january february march april may june july august september october november december")
		switch {
		case part[0] <= '9':
			numbers = append(numbers, part)
		case named > 0:
			month = named
		case nameIndex(part, "monday tuesday wednesday thursday friday saturday sunday") == 0 && !slices.Contains([]string{"st", "nd", "rd", "th"}, part):
			return time.Time{}, errNoTime
		}
	}
	var year, day string
	switch {
	case !dateLetters.MatchString(text), month == 0 && len(numbers) != 3, month != 0 && len(numbers) != 2:
		return time.Time{}, errNoTime
	case month != 0 && len(numbers[0]) == 4:
		year, day = numbers[0], numbers[1]
	case month != 0:
		day, year = numbers[0], numbers[1]
	case len(numbers[0]) == 4:
		year, month, day = numbers[0], integer(numbers[1]), numbers[2]
	case order == monthFirst:
		month, day, year = integer(numbers[0]), numbers[1], numbers[2]
	default:
		day, month, year = numbers[0], integer(numbers[1]), numbers[2]
	}
	if len(year) == 2 {
		year = "20" + year
	}
	if len(year) != 4 || len(day) > 2 || month > 99 || looksLikeNumber(text) {
		return time.Time{}, errNoTime
	}
	date := time.Date(integer(year), time.Month(month), integer(day), 0, 0, 0, 0, time.UTC)
	if date.Day() != integer(day) || int(date.Month()) != month {
		return date, errors.New("is a date that does not exist")
	}
	return date, nil
}

// nameIndex returns the position, from 1, of the name that a word of at least three letters abbreviates, or 0.
func nameIndex(word, names string) int {
	return 1 + slices.IndexFunc(strings.Fields(names), func(name string) bool { return len(word) >= 3 && strings.HasPrefix(name, word) })
}
