package datadir

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/coffer-network/coffer/internal/atomicfile"
	"github.com/coffer-network/coffer/ledger"
)

// GenesisFile holds the genesis in canonical CBOR.
const GenesisFile = "genesis.cbor"

// LoadGenesis reads dir's genesis.
func LoadGenesis(dir string) (ledger.Genesis, error) {
	b, err := os.ReadFile(filepath.Join(dir, GenesisFile))
	if err != nil {
		return ledger.Genesis{}, fmt.Errorf("read genesis: %w", err)
	}
	var g ledger.Genesis
	if err := ledger.Unmarshal(b, &g); err != nil {
		return g, fmt.Errorf("read %s: %w", GenesisFile, err)
	}
	if err := g.Validate(); err != nil {
		return g, fmt.Errorf("genesis: %w", err)
	}
	return g, nil
}

// SaveGenesis writes dir's genesis.
func SaveGenesis(dir string, g ledger.Genesis) error {
	if err := g.Validate(); err != nil {
		return fmt.Errorf("genesis: %w", err)
	}
	return atomicfile.Write(filepath.Join(dir, GenesisFile), ledger.Marshal(g))
}
