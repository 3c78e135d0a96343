package thief

import (
	"encoding/hex"
	"errors"
	"slices"

	"github.com/btcsuite/btcd/btcec/v2"
	"github.com/btcsuite/btcd/btcec/v2/schnorr"
	"github.com/btcsuite/btcd/txscript"
	"github.com/btcsuite/btcd/wire"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/escrow"
)

// escrowFeeRate is in sat/kvB. It is high enough that no attempt is rejected for its fee.
const escrowFeeRate = 20_000

// Attempt is a transaction with which thieves try to spend a coin of an escrow.
type Attempt struct {
	Name string
	Tx   *wire.MsgTx
}

// EscrowKey returns the cluster's private key for an escrow.
func (t *Thieves) EscrowKey(c escrow.Contract) (*btcec.PrivateKey, error) {
	master := t.child([32]byte{}).PubKey().SerializeCompressed()
	child, err := address.DeriveTaproot(c.Terms.KeyID(), master, address.Path{Chain: address.ChainBTC, Role: escrow.Role, Subaccount: c.Terms.Hash()})
	if err != nil {
		return nil, err
	}
	key := t.child(child.Delta)
	if hex.EncodeToString(schnorr.SerializePubKey(key.PubKey())) != c.ClusterKey() {
		return nil, errors.New("the key shares do not give the cluster's key in the escrow's scripts")
	}
	return key, nil
}

// EscrowAttempts returns the ways in which the holder of the cluster's key for an escrow can try to send its coin to
// an address: by the key path and by each script, with the missing signatures left out or replaced by their own.
// permit may be nil.
func EscrowAttempts(key *btcec.PrivateKey, c escrow.Contract, coin escrow.Coin, permit *escrow.Signature, to string) ([]Attempt, error) {
	release, err := c.Sweep(escrow.Release, []escrow.Coin{coin}, to, escrowFeeRate)
	if err != nil {
		return nil, err
	}
	f := &forger{key: key, contract: c, coin: coin, unsigned: release.Tx()}
	guardians := func(own []byte) wire.TxWitness {
		stack := make(wire.TxWitness, len(c.Terms.Guardians))
		copy(stack, slices.Repeat(wire.TxWitness{own}, int(c.Terms.Quorum)))
		return stack
	}
	f.byKeyPath()
	f.byScript("the release without the borrower", escrow.Release, func(own []byte) wire.TxWitness { return wire.TxWitness{own, nil} })
	f.byScript("the release in the borrower's place", escrow.Release, func(own []byte) wire.TxWitness { return wire.TxWitness{own, own} })
	f.byScript("the collection without guardians", escrow.Collect, func(own []byte) wire.TxWitness { return append(guardians(nil), own) })
	f.byScript("the collection in the guardians' place", escrow.Collect, func(own []byte) wire.TxWitness { return append(guardians(own), own) })
	f.byScript("the exit in the borrower's place", escrow.Exit, func(own []byte) wire.TxWitness { return wire.TxWitness{own} })
	if permit != nil {
		p := append(permit[:], byte(txscript.SigHashNone|txscript.SigHashAnyOneCanPay))
		f.byScript("the release with only the permit", escrow.Release, func([]byte) wire.TxWitness { return wire.TxWitness{p, nil} })
		f.byScript("the release with the permit, in the borrower's place", escrow.Release, func(own []byte) wire.TxWitness { return wire.TxWitness{p, own} })
		f.byScript("the collection with the permit", escrow.Collect, func(own []byte) wire.TxWitness { return append(guardians(own), p) })
	}
	return f.attempts, f.err
}

// EarlyExit returns an exit that the borrower has signed with a lock time below the exit height.
func EarlyExit(borrower *btcec.PrivateKey, exit escrow.Spend, lockTime uint32) (*wire.MsgTx, error) {
	if len(exit.Coins) != 1 {
		return nil, errors.New("an early exit must spend exactly one coin")
	}
	f := &forger{key: borrower, contract: exit.Contract, coin: exit.Coins[0], unsigned: exit.Tx()}
	f.spend("an early exit", escrow.Exit, lockTime, func(own []byte) wire.TxWitness { return wire.TxWitness{own} })
	return f.attempts[0].Tx, f.err
}

// forger signs variants of a transaction that spends one coin, and keeps their errors.
type forger struct {
	key      *btcec.PrivateKey
	contract escrow.Contract
	coin     escrow.Coin
	unsigned *wire.MsgTx

	attempts []Attempt
	err      error
}

func (f *forger) previous() txscript.PrevOutputFetcher {
	return txscript.NewCannedPrevOutputFetcher(f.contract.OutputScript(), int64(f.coin.Sats))
}

// byKeyPath signs as if the key were the address's internal key.
func (f *forger) byKeyPath() {
	tx, root := f.unsigned.Copy(), f.contract.Root()
	sig, err := taproot(tx, txscript.NewTxSigHashes(tx, f.previous()), 0, f.previous(), txscript.TweakTaprootPrivKey(*f.key, root[:]))
	tx.TxIn[0].Witness = wire.TxWitness{sig}
	f.attempts, f.err = append(f.attempts, Attempt{"the key path", tx}), errors.Join(f.err, err)
}

// byScript uses the lock time that the script requires.
func (f *forger) byScript(name string, l escrow.Leaf, stack func(own []byte) wire.TxWitness) {
	var lockTime uint32
	if l == escrow.Exit {
		lockTime = uint32(f.contract.Terms.Exit)
	}
	f.spend(name, l, lockTime, stack)
}

// spend adds a transaction whose witness begins with the items that stack makes from the key's valid signature.
func (f *forger) spend(name string, l escrow.Leaf, lockTime uint32, stack func(own []byte) wire.TxWitness) {
	tx, c := f.unsigned.Copy(), f.contract
	tx.LockTime = lockTime
	own, err := txscript.RawTxInTapscriptSignature(tx, txscript.NewTxSigHashes(tx, f.previous()), 0, int64(f.coin.Sats),
		c.OutputScript(), txscript.NewBaseTapLeaf(c.Script(l)), txscript.SigHashDefault, f.key)
	tx.TxIn[0].Witness = append(stack(own), c.Script(l), c.ControlBlock(l))
	f.attempts, f.err = append(f.attempts, Attempt{name, tx}), errors.Join(f.err, err)
}
