package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/coffer-network/coffer/internal/userfile"
	"github.com/coffer-network/coffer/ledger/address/typed"
)

// Meet returns the pin of a cluster at first use. All nodes must respond and agree, because one that does not respond
// might have reported a different cluster.
func Meet(ctx context.Context, nodes ...*Client) (*Pin, error) {
	var pin *Pin
	for _, n := range nodes {
		cl, err := n.Cluster(ctx)
		if err == nil && pin != nil {
			err = pin.Check(n.name, cl)
		}
		if err == nil && pin == nil {
			pin, err = NewPin(cl)
		}
		if err != nil {
			return nil, fmt.Errorf("pin the cluster at %s: %w", n.name, err)
		}
	}
	if pin == nil {
		return nil, errors.New("pin the cluster: no node was specified")
	}
	return pin, nil
}

// LoadPin reads a file that Save wrote. The error wraps fs.ErrNotExist if there is no such file.
func LoadPin(file string) (*Pin, error) {
	b, err := userfile.Read(file, userfile.MaxSettings)
	if err != nil {
		return nil, fmt.Errorf("read pin: %w", err)
	}
	p := new(Pin)
	if b, err = typed.File(b); err == nil {
		if err = json.Unmarshal(b, p); err != nil {
			err = fmt.Errorf("not a valid pin file%s", whereJSON(b, err))
		} else {
			err = p.validate()
		}
	}
	if err != nil {
		return nil, fmt.Errorf("read pin %s: %w", file, err)
	}
	return p, nil
}

// Save writes the pin to a new file. It never overwrites one, because a pin that can be replaced silently gives no
// protection.
func (p *Pin) Save(file string) error {
	return saveJSON(file, p, "pin", "pin file", fmt.Errorf("pin file %s already exists and will not be overwritten", file))
}

// Update stores the pin's rotated keys in an existing pin file, unless that has newer ones.
func (p *Pin) Update(file string) error {
	stored, err := LoadPin(file)
	if err != nil {
		return err
	}
	if err := stored.adopt(p); err != nil {
		return fmt.Errorf("pin file %s: %w", file, err)
	}
	return replaceJSON(file, stored)
}

// adopt takes the rotated keys of another pin of the same cluster. A stored pin may be ahead of
// it, because several programs can use one file.
func (p *Pin) adopt(other *Pin) error {
	if p.Genesis != other.Genesis {
		return errors.New("it now belongs to another cluster")
	}
	if other.Generation() < p.Generation() {
		return fmt.Errorf("it already has the newer key generation %d: run the command again", p.Generation())
	}
	p.Rotated = other.Rotated
	return nil
}

// saveJSON writes v to a new file that only its owner may read, and creates the file's directory
// if necessary. If the file is already there, it returns exists. Other errors call the value
// valueName and the file fileName.
func saveJSON(file string, v any, valueName, fileName string, exists error) error {
	b, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		return fmt.Errorf("encode %s: %w", valueName, err)
	}
	if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
		return fmt.Errorf("create directory for %s: %w", fileName, err)
	}
	switch err := userfile.Write(file, append(b, '\n'), userfile.New); {
	case errors.Is(err, fs.ErrExist):
		return exists
	case err != nil:
		return fmt.Errorf("write %s %s: %w", valueName, file, err)
	}
	return nil
}

// replaceJSON replaces a file with one that holds v. After a crash the file has either its old or
// its new content, which matters because a wallet holds keys.
func replaceJSON(file string, v any) error {
	b, err := json.MarshalIndent(v, "", "  ")
	if err == nil {
		_, err = os.Stat(file)
	}
	if err == nil {
		err = userfile.Write(file, append(b, '\n'), userfile.Edit)
	}
	if err != nil {
		return fmt.Errorf("update %s: %w", file, err)
	}
	return nil
}
