package thief

import (
	"bytes"
	"crypto/ed25519"
	"errors"
	"fmt"
	"math"
	"path/filepath"
	"slices"
	"strings"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/tss/keystore"
)

// ForgeSnapshot continues a state with a Bitcoin deposit to an address that never took place. The
// operators attest the deposit and certify the result with their identity keys, so the file is as
// valid as a quorum can make it. Their nodes must have ended.
func ForgeSnapshot(operators []Operator, passphrase []byte, s *ledger.State, to ledger.Watch, sats uint64) ([]byte, error) {
	var keys []ed25519.PrivateKey
	for _, o := range operators {
		key, err := identityOf(o, passphrase)
		if err != nil {
			return nil, fmt.Errorf("identity key in %s: %w", o.Dir, err)
		}
		keys = append(keys, key)
	}
	s = s.View()
	tip, _ := s.Tips.Get(ledger.Bitcoin)
	invented := strings.Repeat("f0", 32)
	deposit := ledger.InflowFact{
		Chain: ledger.Bitcoin, ID: invented + ":0", Address: to.Address, Asset: "btc", Amount: fixed.New(sats), Height: tip.Height - 6, Block: invented,
	}
	for _, key := range keys {
		s.Execute(ledger.Marshal(ledger.Command{Attestation: ledger.NewAttestation(key, s.Cluster, math.MaxInt64, ledger.KindInflow, deposit)}))
	}
	if !s.Counted(deposit.ID) {
		return nil, errors.New("these operators are too few to attest a deposit")
	}
	for s.Execute(nil); s.RootHeight != s.Height; {
		s.Execute(nil) // Empty entries lead to the next state root.
	}
	c := ledger.Certificate{Approval: ledger.Approval{
		Cluster: s.Cluster, Epoch: s.Epoch().Number, Height: s.Height, Head: s.Head, RootHeight: s.RootHeight, Root: s.Root, Members: s.Epoch().MembersHash(),
	}}
	for _, key := range keys {
		c.Signatures = append(c.Signatures, ledger.SignApproval(key, c.Approval))
	}
	slices.SortFunc(c.Signatures, func(a, b ledger.MemberSig) int { return bytes.Compare(a.Member[:], b.Member[:]) })
	if err := c.Verify(s.Cluster, s.Epoch()); err != nil {
		return nil, err
	}
	forged, err := s.BooksUnder(c)
	if err != nil {
		return nil, err
	}
	var file bytes.Buffer
	err = ledger.WriteBooks(&file, forged, c)
	return file.Bytes(), err
}

func identityOf(o Operator, passphrase []byte) (ed25519.PrivateKey, error) {
	ks, err := keystore.Open(filepath.Join(o.Dir, "keystore"), passphrase, keystore.Options{Node: o.Member})
	if err != nil {
		return nil, err
	}
	defer ks.Close()
	seed, err := ks.Get("identity")
	if err != nil || len(seed) != ed25519.SeedSize {
		return nil, errors.Join(errors.New("the keystore has no identity key"), err)
	}
	return ed25519.NewKeyFromSeed(seed), nil
}
