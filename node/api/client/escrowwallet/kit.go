package escrowwallet

import (
	_ "embed"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/coffer-network/coffer/internal/bounded"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/ledger/escrow"
)

const (
	kitVersion = 1
	kitBegin   = "-----BEGIN COFFER ESCROW-----"
	kitEnd     = "-----END COFFER ESCROW-----"
)

//go:embed kit.txt
var kitTemplate string

// Kit is the recovery kit of an escrow: everything but the borrower's key that an exit needs. It holds no secret.
type Kit struct {
	Contract  escrow.Contract
	MasterKey []byte // the cluster's secp256k1 key of the terms' generation, compressed
}

// kitData is the JSON between the kit's two marker lines. Nothing else in a kit is read back.
type kitData struct {
	Version   int          `json:"version"`
	Terms     escrow.Terms `json:"terms"`
	MasterKey string       `json:"masterKey"`
	Address   string       `json:"address"` // It detects damage to the other fields.
}

// NewKit derives an escrow from its terms. For an escrow that is yet to be funded, use Verify.
func NewKit(t escrow.Terms, masterKey []byte) (Kit, error) {
	c, err := escrow.New(t, masterKey)
	return Kit{Contract: c, MasterKey: masterKey}, err
}

// Text returns the kit as a text file, with instructions that need only bitcoin-cli.
func (k Kit) Text() string {
	c, t := k.Contract, k.Contract.Terms
	data, _ := json.MarshalIndent(kitData{kitVersion, t, hex.EncodeToString(k.MasterKey), c.Address()}, "", "  ") // No field can fail.
	return strings.NewReplacer(
		"{account}", t.Account, "{network}", t.Network(), "{address}", c.Address(), "{key}", t.Key,
		"{due}", strconv.FormatUint(t.Due(), 10), "{exit}", strconv.FormatUint(t.Exit, 10), "{flag}", networkFlag(t.Network()),
		"{descriptor}", c.Descriptor(), "{privateDescriptor}", strings.ReplaceAll(c.Descriptor(), t.Key, "YOUR_WIF_KEY"),
		"{data}", kitBegin+"\n"+string(data)+"\n"+kitEnd,
	).Replace(kitTemplate)
}

// networkFlag returns the option of bitcoin-cli that selects a network, after a space.
func networkFlag(network string) string {
	if network == address.Mainnet {
		return ""
	}
	return " -" + strings.TrimSuffix(network, "3")
}

// ReadKit reads a kit, also after an editor or a mail program has changed its encoding or its line breaks. The JSON
// between the marker lines is sufficient. ReadKit derives the address again, and so detects damaged terms.
func ReadKit(file []byte) (Kit, error) {
	file, err := typed.UTF8(file)
	if err != nil {
		return Kit{}, fmt.Errorf("the file is not a recovery kit: %w", err)
	}
	text := squeeze(string(file)) // No value contains white space.
	_, data, marked := strings.Cut(text, squeeze(kitBegin))
	if !marked {
		data = text
	}
	data, rest, _ := strings.Cut(data, squeeze(kitEnd))
	if strings.Contains(rest, squeeze(kitBegin)) {
		return Kit{}, errors.New("the file holds more than one recovery kit: save each in a file of its own")
	}
	var d kitData
	err = bounded.JSON([]byte(data), &d) // Its errors may quote the file, which may be a key by mistake.
	switch {
	case d.Version > kitVersion:
		return Kit{}, fmt.Errorf("the recovery kit has version %d: use a newer release of Coffer, or the commands in the kit", d.Version)
	case !marked && (err != nil || d.Address == ""):
		return Kit{}, fmt.Errorf("the file is not a recovery kit, or its end is missing: it has no line %s", kitBegin)
	case err != nil || d.Version != kitVersion:
		return Kit{}, errors.New("the terms at the end of the recovery kit are damaged or incomplete: use another copy, or the commands in the kit")
	}
	master, hexErr := hex.DecodeString(d.MasterKey)
	k, err := NewKit(d.Terms, master)
	if hexErr != nil || err != nil || k.Contract.Address() != d.Address {
		return Kit{}, errors.New("the terms in the recovery kit do not match its address, so it was changed or damaged: use another copy, or the commands in the kit")
	}
	return k, nil
}

// squeeze removes all white space.
func squeeze(text string) string { return strings.Join(strings.Fields(text), "") }
