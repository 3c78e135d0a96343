package guardian

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/btcsuite/btcd/btcec/v2/schnorr"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/escrow"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/guardian/internal/cosign"
)

const (
	cosignedFile  = "cosigned.json"
	bitcoinSymbol = "BTC"
)

// EscrowReport is what an escrow guardian did in one look.
type EscrowReport struct {
	Followed int            `json:"followed"` // funded escrows that name its key and have not ended
	Answers  []EscrowAnswer `json:"answers,omitempty"`
	Problem  string         `json:"problem,omitempty"` // why it cannot follow its escrows or deliver its signatures
}

// EscrowAnswer is a guardian's answer when the ledger waits for its signatures.
type EscrowAnswer struct {
	Account ledger.AccountID `json:"account"`
	TxID    string           `json:"txid,omitempty"`    // of a collection; empty for an acknowledgment
	Refusal string           `json:"refusal,omitempty"` // empty if the guardian has signed
}

func (a EscrowAnswer) String() string {
	what := "the acknowledgment of escrow " + a.Account
	if a.TxID != "" {
		what = fmt.Sprintf("collection %.64s of escrow %s", a.TxID, a.Account)
	}
	if a.Refusal != "" {
		return "refused: " + what + ": " + a.Refusal
	}
	return "signed: " + what
}

// alarm returns what the guardian's owner has to look into, or "".
func (r *EscrowReport) alarm() string {
	if r.Problem != "" {
		return "cannot co-sign: " + r.Problem
	}
	refused := slices.DeleteFunc(slices.Clone(r.Answers), func(a EscrowAnswer) bool { return a.Refusal == "" })
	switch len(refused) {
	case 0:
		return ""
	case 1:
		return refused[0].String()
	}
	return fmt.Sprintf("%s; further refusals: %d", refused[0], len(refused)-1)
}

// cosigner is the state of a guardian that serves escrows.
type cosigner struct {
	key           string
	follower      escrowFollower
	best          string    // the hash of the best Bitcoin block
	bestSince     time.Time // the earlier of that block's time and when this process first saw it
	steadyRegtest bool      // false except in tests: a regtest chain can stall like any other
}

// cosignedRecord is what an escrow guardian must never forget.
type cosignedRecord struct {
	// Anchors holds the first input of the signed collections, by escrow address. All collections with the same
	// anchor conflict, so only one of them can confirm.
	Anchors map[string]string `json:"anchors"`
	// Counted holds the largest anchor that the ledger has counted, by escrow address. Members could otherwise push
	// one of eight coins out of the collateral by making a small coin the anchor.
	Counted map[string]escrow.Coin `json:"counted"`
}

// EnableCosigning makes this guardian serve the escrow loans that name its key. Every later look acknowledges those
// that are funded and signs the collections that pass its checks. Call it before Watch or Look.
func (g *Guardian) EnableCosigning() error {
	key, err := g.Key()
	if err != nil {
		return err
	}
	if err := g.openVenues(); err != nil {
		return err
	}
	if !g.quotes(bitcoinSymbol) {
		return errors.New("an escrow guardian needs its own price of bitcoin: name price sources with coffer guardian init --venues")
	}
	g.cosigner = &cosigner{key: key}
	return nil
}

// serveEscrows answers what the replayed state asks of this guardian. It does not wait for a sound snapshot,
// because an outage of another chain or a dispute would then block every collection.
func (g *Guardian) serveEscrows(ctx context.Context) *EscrowReport {
	r := &EscrowReport{}
	signed, err := g.answerEscrows(ctx, g.latest(), r)
	if err = errors.Join(err, g.deliver(ctx, signed)); err != nil {
		r.Problem = strings.ReplaceAll(err.Error(), "\n", "; ")
	}
	return r
}

func (g *Guardian) answerEscrows(ctx context.Context, v *ledger.State, r *EscrowReport) (signed []ledger.Cosign, err error) {
	var served, asking []ledger.Escrow
	for _, e := range v.Escrows.All() {
		if funded := e.Lent() || len(e.Counted) > 0; funded && slices.Contains(e.Contract.Terms.Guardians, g.cosigner.key) {
			served = append(served, e)
		}
		if cosign.Asked(e, g.cosigner.key) {
			asking = append(asking, e)
		}
	}
	// An old state may ask for a collection whose liquidator has been refunded, and a future date would hide its age.
	if r.Followed = len(served); g.now().Sub(ledgerTime(v)).Abs() > upToDateWithin {
		if len(served) > 0 {
			err = fmt.Errorf("this guardian's copy of the ledger is more than %s behind or ahead of its clock", upToDateWithin)
		}
		return nil, err
	}
	record := cosignedRecord{Anchors: map[string]string{}, Counted: map[string]escrow.Coin{}}
	if err := readJSON(g.at(cosignedFile), &record); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	seen, err := g.followEscrows(ctx, v, served)
	if err == nil && record.noteAnchors(served, seen) {
		err = writeJSON(g.at(cosignedFile), record)
	}
	if err != nil || len(asking) == 0 {
		return nil, err
	}
	// Collections come first, because they have a deadline.
	slices.SortStableFunc(asking, func(a, b ledger.Escrow) int { return cmp.Compare(b.Phase, a.Phase) })
	symbols := []string{bitcoinSymbol}
	for _, e := range asking {
		if symbol, ok := stablecoinSymbol(v, e.Contract.Terms.Asset); ok {
			symbols = append(symbols, symbol)
		}
	}
	quoted := g.quoteAll(ctx, symbols)
	for _, e := range asking {
		answer := EscrowAnswer{Account: e.ID()}
		if e.Phase == ledger.EscrowSeized {
			answer.TxID = e.Collection.TxID
		}
		k, refusal := g.knowledgeOf(v, e, record, seen, quoted)
		var approval cosign.Approval
		if refusal == nil {
			approval, refusal = cosign.Decide(e, k)
		}
		if refusal != nil {
			answer.Refusal = refusal.Error()
		} else {
			c, err := g.signApproval(k.Contract, approval, record)
			if err != nil {
				return signed, err
			}
			signed = append(signed, c)
		}
		r.Answers = append(r.Answers, answer)
	}
	return signed, nil
}

// noteAnchors records the ledger's anchors that the guardian's own node shows, and reports whether any was new. A
// larger anchor replaces a smaller one, because the members may show the small one first.
func (r cosignedRecord) noteAnchors(served []ledger.Escrow, seen escrowCoins) (changed bool) {
	for _, e := range served {
		for _, o := range seen.at[e.Address] {
			if len(e.Counted) > 0 && o.Coin == e.Counted[0] && o.Final && o.Sats > r.Counted[e.Address].Sats {
				r.Counted[e.Address], changed = o.Coin, true
			}
		}
	}
	return changed
}

// stablecoinSymbol returns the symbol under which venues quote a stablecoin. The genesis decides if it lists the
// asset, because the guardian has its hash. Otherwise the members do, so package cosign limits the price.
func stablecoinSymbol(v *ledger.State, id string) (symbol string, ok bool) {
	for _, a := range slices.Concat(v.Genesis.Assets, v.Assets) {
		if a.ID == id {
			return a.PriceSymbol(), a.Stable
		}
	}
	return "", false
}

// knowledgeOf gathers what the guardian itself knows about an escrow. An acknowledgment needs the prices too,
// because no loan should be granted on the word of a guardian that could not sign its collection.
func (g *Guardian) knowledgeOf(v *ledger.State, e ledger.Escrow, r cosignedRecord, seen escrowCoins, quoted map[string][]fixed.Int) (k cosign.Knowledge, err error) {
	if k.Contract, err = contractOf(v, e.Contract.Terms); err != nil {
		return k, err
	}
	stablecoin, ok := stablecoinSymbol(v, e.Contract.Terms.Asset)
	if !ok {
		return k, fmt.Errorf("the borrowed asset %.40q is not a listed stablecoin", e.Contract.Terms.Asset)
	}
	for _, symbol := range []string{bitcoinSymbol, stablecoin} {
		if answered, listing := len(quoted[symbol]), g.venuesListing(symbol); 2*answered <= listing {
			return k, fmt.Errorf("this guardian has no price of %s: %d of its %d venues that list it have answered, and more than half must", symbol, answered, listing)
		}
	}
	// Of two middle prices, the one that favors the borrower counts.
	bitcoin, borrowed := quoted[bitcoinSymbol], quoted[stablecoin]
	k.BitcoinPrice, k.AssetPrice = bitcoin[len(bitcoin)/2], borrowed[(len(borrowed)-1)/2]
	at := k.Contract.Address()
	k.Outputs, k.Height, k.Anchor, k.CountedAnchor = seen.at[at], seen.height, r.Anchors[at], r.Counted[at]
	_, err = os.Stat(g.at(theftFile))
	k.Theft = !errors.Is(err, fs.ErrNotExist)
	return k, nil
}

// contractOf derives an escrow's contract from its terms. A false master key gives an address without the coins.
func contractOf(v *ledger.State, t escrow.Terms) (escrow.Contract, error) {
	master, _ := v.Keys.Get(t.KeyID())
	c, err := escrow.New(t, master.Pub)
	if err != nil {
		return c, fmt.Errorf("the terms are invalid: %w", err)
	}
	if network, err := bitcoinNetwork(v); err != nil || t.Network() != network || t.Cluster != v.ClusterName() {
		return c, errors.New("the terms are for another cluster or another Bitcoin network")
	}
	return c, nil
}

// signApproval signs what the guardian has approved, after the anchor of a collection has reached the disk.
func (g *Guardian) signApproval(contract escrow.Contract, a cosign.Approval, r cosignedRecord) (ledger.Cosign, error) {
	c := ledger.Cosign{Account: contract.Terms.Account, Guardian: g.cosigner.key, TxID: a.TxID}
	if a.Anchor != "" {
		r.Anchors[contract.Address()] = a.Anchor
		if err := writeJSON(g.at(cosignedFile), r); err != nil {
			return c, err
		}
	}
	key, err := g.secret()
	if err != nil {
		return c, err
	}
	defer key.Zero()
	for _, digest := range a.Digests {
		sig, err := schnorr.Sign(key, digest[:])
		if err != nil {
			return c, fmt.Errorf("sign for escrow %s: %w", c.Account, err)
		}
		c.Signatures = append(c.Signatures, escrow.Signature(sig.Serialize()))
	}
	return c, nil
}

// guardsBonds reports whether a key can slash the bonds of the present guardians or of former ones.
func guardsBonds(v *ledger.State, key string) bool {
	for _, voucher := range v.Vouchers.All() {
		if slices.Contains(voucher.Terms.Guardians, key) {
			return true
		}
	}
	return slices.Contains(v.Params.Guardians, key)
}
