package escrowloan

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/coffer-network/coffer/cmd/coffer/internal/session"
	"github.com/coffer-network/coffer/internal/atomicfile"
	"github.com/coffer-network/coffer/internal/userfile"
	"github.com/coffer-network/coffer/node/api/client/escrowwallet"
)

// store is a directory beside the wallet file. It holds an opening for each escrow that the wallet has requested,
// and a kit for each that it has verified. A kit alone proves nothing, because anybody can put one there.
type store string

func storeOf(s *session.Session) (store, error) {
	wallet, err := s.WalletFile()
	return store(wallet + ".escrows"), err
}

// opening is what the borrower signed and confirmed, against which a later run verifies the node's terms.
type opening struct {
	Request    string   `json:"request"`
	Collateral uint64   `json:"collateral"` // signed, in satoshi
	Height     uint64   `json:"height"`
	Guardians  []string `json:"guardians"`
	Quorum     uint64   `json:"quorum"`
	Threshold  uint64   `json:"thresholdBps"`
	Bonus      uint64   `json:"bonusBps"`
	RateLimit  uint64   `json:"rateLimitBps"`
	FeeRate    uint64   `json:"feeRate"`
	FixedRate  uint64   `json:"fixedRateBps,omitempty"`
	KitCopy    string   `json:"kitCopy,omitempty"` // --kit, as an absolute path

	Also    []string `json:"also,omitempty"`    // the nodes of --also, until all have reported the same terms
	Address string   `json:"address,omitempty"` // of the first terms that were verified; no later run accepts others
	Proven  bool     `json:"proven,omitempty"`  // the key has signed the test transaction, and the kit was saved
}

// finished reports whether the escrow's address may be shown.
func (o opening) finished() bool { return o.Proven && len(o.Also) == 0 }

const openingSuffix = ".opening"

func (d store) openingFile(account string) string {
	return filepath.Join(string(d), account+openingSuffix)
}

func (d store) kitFile(account string) string { return filepath.Join(string(d), account+".txt") }

func (d store) saveOpening(account string, o opening) error {
	text, err := json.MarshalIndent(o, "", "  ")
	if err != nil {
		return err
	}
	if err := os.MkdirAll(string(d), 0o700); err != nil {
		return err
	}
	if err := atomicfile.SyncDir(filepath.Dir(string(d))); err != nil {
		return err
	}
	return userfile.Write(d.openingFile(account), text, userfile.Edit)
}

func (d store) opening(account string) (o opening, err error) {
	err = userfile.ReadJSON(d.openingFile(account), userfile.MaxSettings, &o)
	return o, err
}

// kit returns nil if the escrow has no kit in the store.
func (d store) kit(account string) (*escrowwallet.Kit, error) {
	k, err := readKit(d.kitFile(account))
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, nil
	case err == nil && k.Contract.Terms.Account != account:
		return nil, fmt.Errorf("%s is the recovery kit of another loan", d.kitFile(account))
	}
	return k, err
}

// accounts returns the accounts that have an opening.
func (d store) accounts() (ids []string) {
	entries, _ := os.ReadDir(string(d)) // A wallet without escrows has no store.
	for _, e := range entries {
		if id := e.Name(); filepath.Ext(id) == openingSuffix && len(id) == 32+len(openingSuffix) {
			ids = append(ids, id[:32])
		}
	}
	return ids
}

func exists(file string) bool {
	_, err := os.Lstat(file)
	return err == nil
}

func readKit(file string) (*escrowwallet.Kit, error) {
	text, err := userfile.Read(file, userfile.MaxSettings)
	if err != nil {
		return nil, fmt.Errorf("read the recovery kit: %w", err)
	}
	k, err := escrowwallet.ReadKit(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	return &k, nil
}

// saveNew durably writes a file that only its owner may read. It replaces no other content, and so cannot destroy
// a key or another loan's kit, or pretend to save to a device.
func saveNew(file string, content []byte) error {
	if info, err := os.Stat(file); err == nil && !info.Mode().IsRegular() {
		return fmt.Errorf("%s is not a regular file: name a new file", file)
	}
	return userfile.Write(file, content, userfile.Unused)
}
