package operation

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"regexp"

	"github.com/coffer-network/coffer/internal/userfile"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/node"
)

// placeholderToken matches the contract that a template leaves open on a test network.
var placeholderToken = regexp.MustCompile(`(?m)^Token = '<.*$`)

// ReadAnyGenesis reads a genesis in any form that coffer node genesis writes or accepts, and
// returns it with a name for the report. A template may still have its placeholders.
func ReadAnyGenesis(path string) (g ledger.Genesis, name string, err error) {
	if path == "" {
		g, err = MainNetworkModel()
		return g, "The model genesis", err
	}
	info, err := os.Stat(path)
	if err != nil {
		return g, "", fmt.Errorf("genesis: %w", err)
	}
	name = filepath.Base(path)
	if info.IsDir() {
		g, err = node.LoadGenesis(path)
		return g, name, err
	}
	var data []byte
	if info.Mode().IsRegular() { // A pipe can be read only once, so it must contain TOML.
		if data, err = userfile.Read(path, userfile.MaxSettings); err != nil {
			return g, "", fmt.Errorf("genesis: %w", err)
		}
	}
	const cborMapType = 5
	switch text, _ := typed.UTF8(data); {
	case len(data) > 0 && data[0]>>5 == cborMapType:
		if err = ledger.Unmarshal(data, &g); err != nil {
			err = fmt.Errorf("genesis: %s is damaged, or was written by a newer release: %w", path, err)
		}
	case bytes.HasPrefix(bytes.TrimSpace(text), []byte("{")):
		err = userfile.ReadJSON(path, userfile.MaxSettings, &g)
	default:
		g, err = readEntries(path, true, func(text []byte) ([]byte, error) {
			text = placeholderToken.ReplaceAll(text, []byte("Token = '0x1111111111111111111111111111111111111111'"))
			return ratios(placeholderLine.ReplaceAll(text, nil))
		})
	}
	return g, name, err
}
