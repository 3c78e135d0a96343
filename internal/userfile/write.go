package userfile

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"

	"github.com/coffer-network/coffer/internal/atomicfile"
	"github.com/coffer-network/coffer/ledger/address/typed"
)

// A Policy says which existing file Write may replace. Except under New, that includes an empty file and a device.
type Policy struct {
	replaces func(path string, old []byte) bool // nil if the path must be free
	why      string                             // completes a refusal
	public   bool                               // Everybody may read a new file.
}

var (
	// New replaces nothing, even if two programs write at once. It is for keys, pins and backups.
	New = Policy{}
	// Unused replaces no content.
	Unused = Policy{replaces: func(string, []byte) bool { return false }}
	// Edit replaces any file. It is only for a caller that has just read the file, and verified that it is its own.
	Edit = Policy{replaces: func(string, []byte) bool { return true }}
)

// Output replaces the command's own earlier output, which isOwn recognizes, and any file that cannot be a wallet, a key,
// a receipt, a pin or a backup. name says what that output is called.
func Output(name string, isOwn func(old []byte) bool) Policy {
	return Policy{
		replaces: func(path string, old []byte) bool { return isOwn(textOf(old)) || !mayBeValuable(path, old) },
		why:      ", because it is not " + name + ", and may be a wallet, a key, a receipt, a pin or a backup",
	}
}

// Public returns the policy for a file that others may read. An existing file keeps its mode.
func (p Policy) Public() Policy {
	p.public = true
	return p
}

// State replaces only a JSON object that decodes into a T, and that has either no other fields or all the given
// ones. Those are the fields that every release writes. name says what such a file is called.
func State[T any](name string, fields ...string) Policy {
	return Policy{why: ", because it is damaged or is not " + name, replaces: func(_ string, old []byte) bool {
		old = textOf(old)
		var object map[string]json.RawMessage
		if json.Unmarshal(old, &object) != nil {
			return false
		}
		d := json.NewDecoder(bytes.NewReader(old))
		if slices.ContainsFunc(fields, func(field string) bool { return object[field] == nil }) {
			d.DisallowUnknownFields()
		}
		return d.Decode(new(T)) == nil
	}}
}

// ExistsError is the refusal to replace a file. It matches fs.ErrExist.
type ExistsError struct{ path, why string }

func (e *ExistsError) Error() string {
	return fmt.Sprintf("%s already exists and will not be overwritten%s: name another file", e.path, e.why)
}

// Is implements errors.Is.
func (*ExistsError) Is(target error) bool { return target == fs.ErrExist }

// Write durably saves data at a path that a user has chosen, unless the policy protects the file that is there.
// Every such write of a command goes through it, or through Create. Only the owner may read the file, unless the policy is public.
func Write(path string, data []byte, p Policy) error {
	if p.replaces == nil {
		return Create(path, func(f *os.File) error {
			_, err := f.Write(data)
			return err
		})
	}
	if _, err := p.read(path, data); err != nil {
		return err
	}
	if p.public {
		return os.WriteFile(path, data, 0o644)
	}
	return atomicfile.Write(path, data)
}

// Create is Write under the policy New, for content that is streamed or that is verified before it gets its name.
func Create(path string, fill func(*os.File) error) error {
	if err := New.Check(path); err != nil {
		return err
	}
	err := atomicfile.Create(path, fill)
	if errors.Is(err, fs.ErrExist) {
		return &ExistsError{path: path}
	}
	return err
}

// Check returns the error with which Write would refuse a path, so that a command can fail before it does its work.
func (p Policy) Check(path string) error {
	_, err := p.read(path, nil)
	return err
}

// Load decodes the JSON file that Write will later replace. It leaves into unchanged if the file is missing or empty.
func (p Policy) Load(path string, into any) error {
	old, err := p.read(path, nil)
	if old = textOf(old); err != nil || len(old) == 0 {
		return err
	}
	return json.Unmarshal(old, into)
}

// read returns the content at a path, unless the policy forbids replacing it with next.
func (p Policy) read(path string, next []byte) ([]byte, error) {
	if _, err := os.Lstat(path); err == nil && p.replaces == nil {
		return nil, &ExistsError{path: path}
	}
	switch info, err := os.Stat(path); {
	case errors.Is(err, fs.ErrNotExist):
		return nil, nil
	case err != nil:
		return nil, err
	case info.IsDir():
		return nil, fmt.Errorf("%s is a directory: name a file", path)
	case !info.Mode().IsRegular():
		return nil, nil
	case info.Size() > MaxData:
		return nil, &ExistsError{path, ", because it is too large to examine"}
	}
	old, err := Read(path, MaxData)
	if err != nil {
		return nil, fmt.Errorf("examine the existing file: %w", err)
	}
	if bytes.Equal(old, next) || len(textOf(old)) == 0 || p.replaces(path, old) {
		return old, nil
	}
	return nil, &ExistsError{path, p.why}
}

// textOf returns a file's text without surrounding space, however an editor has saved it.
func textOf(b []byte) []byte {
	if text, err := typed.File(b); err == nil {
		b = text
	}
	return bytes.TrimSpace(b)
}
