// Package userfile reads and writes the files that people name to a command. It limits the size of what it reads,
// and replaces no file by mistake. Its errors never quote a file's contents, which may include a secret.
package userfile

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/coffer-network/coffer/internal/bounded"
	"github.com/coffer-network/coffer/ledger/address/typed"
)

const (
	// MaxSettings limits a file with settings or keys. A genesis for four chains has about 15 KiB.
	MaxSettings = 256 << 10

	// MaxData limits a file that a program wrote and that grows with the number of accounts.
	MaxData = 256 << 20
)

// Read returns the contents of a file or pipe, unless they exceed limit bytes.
func Read(path string, limit int64) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	tooLarge := fmt.Errorf("%s is larger than the limit of %d KiB: check that it is the right file", path, limit>>10)
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	if info.Size() > limit {
		return nil, tooLarge
	}
	// A buffer that does not have to grow leaves no copies of a secret behind.
	contents := bytes.NewBuffer(make([]byte, 0, info.Size()+bytes.MinRead))
	if _, err := contents.ReadFrom(io.LimitReader(f, limit+1)); err != nil {
		return nil, err
	}
	if int64(contents.Len()) > limit {
		return nil, tooLarge
	}
	return contents.Bytes(), nil
}

// ReadJSON decodes a JSON file, however an editor saved it. The decoder limits the nesting.
func ReadJSON(path string, limit int64, into any) error {
	text, err := Read(path, limit)
	if err != nil {
		return err
	}
	if text, err = typed.File(text); err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	if err := bounded.JSON(text, into); err != nil {
		return fmt.Errorf("%s: %s", path, DescribeJSONError(text, err))
	}
	return nil
}

// DescribeJSONError locates an error of json.Unmarshal. The error's own message quotes the input.
func DescribeJSONError(text []byte, err error) string {
	var syntax *json.SyntaxError
	var kind *json.UnmarshalTypeError
	switch {
	case errors.Is(err, bounded.ErrExpands):
		return err.Error()
	case errors.As(err, &kind) && kind.Field != "":
		return fmt.Sprintf("%s: expected %s", kind.Field, kind.Type)
	case errors.As(err, &syntax):
		line := 1 + bytes.Count(text[:min(max(int(syntax.Offset)-1, 0), len(text))], []byte("\n"))
		if odd := typed.Odd(text, line); odd != "" {
			return fmt.Sprintf("line %d is not valid JSON: %s", line, odd)
		}
		return fmt.Sprintf("line %d is not valid JSON", line)
	}
	return "a value has the wrong format"
}
