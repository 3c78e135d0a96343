package pricefile

import (
	"bytes"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/coffer-network/coffer/ledger/address/typed"
	"golang.org/x/text/encoding/charmap"
)

const (
	// maxPreamble limits the rows of titles and comments before the first price.
	maxPreamble = 50

	// maxLineBytes limits a line, and so the number of cells in it.
	maxLineBytes = 4 << 10

	// maxCells limits the memory for a file with many short cells.
	maxCells = 20 * maxRows
)

// separators are tried in this order. Commas and spaces also occur inside numbers and dates.
var separators = []rune{'\t', ';', '|', ',', ' '}

// record is a line that is not empty.
type record struct {
	line  int
	cells []string
}

// table is the cells of a file.
type table struct {
	separator rune
	preamble  []record // the titles and the header
	records   []record // the rows with prices; at least one
}

// foreignFormats are files that people mistake for CSV, by their first bytes.
var foreignFormats = []struct{ prefix, advice string }{
	{"PK\x03\x04", "a ZIP archive or an Excel workbook: unpack it, or save the sheet as CSV"},
	{"\xd0\xcf\x11\xe0", "an Excel workbook: save the sheet as CSV"},
	{"\x1f\x8b", "compressed with gzip: unpack it first"},
	{"PAR1", "in the Parquet format: convert it to CSV"},
	{"[[", "JSON: convert it to CSV"},
	{"[{", "JSON: convert it to CSV"},
	{"{", "JSON: convert it to CSV"},
	{"<", "HTML or XML: download the prices as CSV"},
}

// decode returns the text of a file in UTF-8, with line feeds as line ends.
func decode(data []byte) ([]byte, error) {
	for _, format := range foreignFormats {
		if bytes.HasPrefix(data, []byte(format.prefix)) {
			return nil, errors.New("the file is " + format.advice)
		}
	}
	text, err := typed.UTF8(data)
	if err != nil { // Excel saves CSV in the system's code page. Digits are the same in all of them.
		if text, err = charmap.Windows1252.NewDecoder().Bytes(data); err != nil {
			return nil, err
		}
	}
	if bytes.IndexByte(text, 0) >= 0 {
		return nil, errors.New("the file is not text: save it as CSV")
	}
	text = bytes.ReplaceAll(bytes.ReplaceAll(text, []byte("\r\n"), []byte("\n")), []byte("\r"), []byte("\n"))
	number, rows := 0, 0
	for line := range bytes.Lines(text) {
		if number++; len(line) > maxLineBytes {
			return nil, fmt.Errorf("line %d is longer than the limit of %d bytes", number, maxLineBytes)
		}
		if len(line) > 1 {
			rows++
		}
	}
	if rows > maxRows {
		return nil, fmt.Errorf("the file has %d rows, but the limit is %d: keep only the days that you want to replay", rows, maxRows)
	}
	return text, nil
}

// readTable splits a file at the first separator that gives a row with a time and a number.
func readTable(data []byte) (*table, error) {
	text, err := decode(data)
	if err != nil {
		return nil, err
	}
	var start []record
	for _, separator := range separators {
		start, _ = split(text, separator, maxPreamble) // An error is reported below if the separator is right.
		first := slices.IndexFunc(start, record.hasPrice)
		if first < 0 {
			continue
		}
		all, err := split(text, separator, maxRows)
		if err != nil {
			return nil, err
		}
		t := &table{separator: separator, preamble: all[:first], records: all[first:]}
		t.dropNotes()
		return t, nil
	}
	if len(start) == 0 {
		return nil, errors.New("the file is empty")
	}
	example := start[min(1, len(start)-1)]
	return nil, fmt.Errorf("line %d: expected a time and a price, such as 2024-08-05 13:30,54018.5, but found %s", example.line, typed.Shown(strings.Join(example.cells, " ")))
}

// split returns up to limit records, without empty rows and empty cells at the end of a row.
func split(text []byte, separator rune, limit int) (records []record, err error) {
	reader := csv.NewReader(bytes.NewReader(text))
	reader.Comma, reader.FieldsPerRecord, reader.LazyQuotes, reader.TrimLeadingSpace = separator, -1, true, separator != '\t'
	for total := 0; len(records) < limit; {
		cells, err := reader.Read()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return records, err
		}
		line, _ := reader.FieldPos(0)
		if total += len(cells); total > maxCells {
			return records, fmt.Errorf("line %d: the file exceeds the limit of %d cells: delete the columns or days that you do not need", line, maxCells)
		}
		for i, cell := range cells {
			if _, rest, _ := strings.Cut(cell, "\n"); strings.ContainsRune(rest, separator) && len(records) > 0 {
				return records, fmt.Errorf("line %d, column %d: a quotation mark is not closed", line, i+1)
			}
			cells[i] = typed.Clean(strings.TrimPrefix(cell, "=")) // Some exports write ="1.5" to keep a cell as text.
		}
		for len(cells) > 0 && cells[len(cells)-1] == "" {
			cells = cells[:len(cells)-1]
		}
		if len(cells) > 0 {
			records = append(records, record{line: line, cells: cells})
		}
	}
	return records, nil
}

// hasPrice reports whether a record has a time, and a number in another cell.
func (r record) hasPrice() bool {
	for i, cell := range r.cells {
		if looksLikeTime(cell) && (slices.ContainsFunc(r.cells[:i], looksLikeNumber) || slices.ContainsFunc(r.cells[i+1:], looksLikeNumber)) {
			return !strings.HasPrefix(r.cells[0], "#")
		}
	}
	return false
}

// header returns the last row before the prices that has several cells, or nil.
func (t *table) header() *record {
	for i, r := range slices.Backward(t.preamble) {
		if len(r.cells) > 1 && !slices.ContainsFunc(r.cells, looksLikeNumber) {
			return &t.preamble[i]
		}
	}
	return nil
}

// dropNotes removes the comments, the repeated headers of joined files, and the text below the last row.
func (t *table) dropNotes() {
	header := t.header()
	t.records = slices.DeleteFunc(t.records, func(r record) bool {
		return strings.HasPrefix(r.cells[0], "#") || header != nil && slices.Equal(r.cells, header.cells)
	})
	for len(t.records) > 1 && t.records[len(t.records)-1].isFooter() {
		t.records = t.records[:len(t.records)-1]
	}
}

// isFooter reports whether a record is a remark or a summary, as opposed to a damaged row.
func (r record) isFooter() bool {
	return !slices.ContainsFunc(r.cells, looksLikeTime) &&
		(!slices.ContainsFunc(r.cells, looksLikeNumber) || hasWord(r.cells[0], "total", "totals", "sum", "average", "mean"))
}

// checkWidths rejects rows that lack a column, and rows whose numbers were split at a comma.
func (t *table) checkWidths(cols columns) error {
	needed, allowed := max(slices.Max(cols.prices), cols.date, cols.clock)+1, len(t.records[0].cells)
	if header := t.header(); header != nil {
		allowed = len(header.cells)
	}
	for _, r := range t.records {
		if len(r.cells) < needed {
			return fmt.Errorf("line %d has no value in column %d: complete the row or delete it", r.line, len(r.cells)+1)
		}
		if t.separator == ',' && len(r.cells) > allowed && looksLikeNumber(r.cells[allowed]) {
			return fmt.Errorf("line %d has %d columns instead of %d: if its numbers contain commas, put them in quotes or separate the columns with semicolons", r.line, len(r.cells), allowed)
		}
	}
	return nil
}
