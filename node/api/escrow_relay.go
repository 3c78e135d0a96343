package api

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/btcsuite/btcd/txscript"
	"github.com/btcsuite/btcd/wire"
	"github.com/coffer-network/coffer/internal/bounded"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/ledger/escrow"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/internal/admission"
	"github.com/danielgtaylor/huma/v2"
)

// ReleaseRefused is a Bitcoin node's rejection of a release.
type ReleaseRefused struct {
	Reason string // for the borrower, so it must not name the endpoint
}

func (r *ReleaseRefused) Error() string { return "the Bitcoin node rejected the release: " + r.Reason }

// maxReleaseBody holds a release of 24 coins, each of which takes 616 hex digits. It must stay below the 16 KiB of
// a body that package admission keeps.
const maxReleaseBody = 15 << 10

func (s *server) escrowRelays(api huma.API) {
	huma.Register(api, huma.Operation{
		OperationID: "post-escrow-signatures", Method: http.MethodPost, Path: "/v1/escrows/signatures",
		Summary:      "Submit a guardian's acknowledgment of an escrow, or its signatures of a collection",
		Description:  "The call waits until this node has applied the signatures. It also succeeds if they are valid and the ledger has them already or no longer needs them.",
		MaxBodyBytes: maxBody, Errors: []int{400, 401, 403, 404, 413, 503},
	}, s.postCosign)
	huma.Register(api, huma.Operation{
		OperationID: "post-escrow-release", Method: http.MethodPost, Path: "/v1/escrows/releases",
		Summary:      "Broadcast a transaction that releases an escrow's coins",
		Description:  "Every input must be a coin with a permit, signed for the release script. The body has room for 24 inputs. This endpoint is a convenience: any Bitcoin node accepts the same transaction.",
		MaxBodyBytes: maxReleaseBody, Errors: []int{400, 401, 403, 413, 503},
	}, s.postRelease)
}

// rejection is a problem whose cause the advice for its code does not describe.
func (s *server) rejection(code ledger.Code, format string, args ...any) *client.Problem {
	p := s.problem(code, "")
	p.Detail = fmt.Sprintf(format, args...)
	return p
}

type cosignInput struct{ Body client.EscrowSignatures }

func (s *server) postCosign(ctx context.Context, in *cosignInput) (*reply[client.EscrowSignaturesReceipt], error) {
	c, err := cosignOf(in.Body)
	if err != nil {
		return nil, s.problem(ledger.Malformed, err.Error())
	}
	ctx, cancel := context.WithTimeout(ctx, 2*postWait)
	defer cancel()
	wanted, code := s.view().WantsCosign(c)
	if !wanted && code != ledger.BadSignature { // The guardian may know a newer state than this node.
		v, err := s.fresh(ctx, &ReadInput{Consistency: "linearizable"})
		if err != nil {
			return nil, s.answer(err)
		}
		wanted, code = v.WantsCosign(c)
	}
	if wanted {
		if code, err = s.relayCosign(ctx, c); err != nil {
			return nil, s.answer(err)
		}
	}
	switch code {
	case ledger.OK:
	case ledger.UnknownAccount:
		return nil, s.noEscrow(c.Account)
	case ledger.BadSignature:
		return nil, s.rejection(code, "the signatures are not those of a guardian of this escrow: sign the terms once, or every input of the collection in order")
	case ledger.NotAllowed:
		return nil, s.rejection(code, "the escrow has no collection %s: the liquidation may have been undone", c.TxID)
	default:
		return nil, s.rejection(unavailable, "this node cannot relay signatures at the moment (%s): try another node", code)
	}
	v := s.view()
	e, _ := v.Escrows.Get(c.Account)
	return &reply[client.EscrowSignaturesReceipt]{client.EscrowSignaturesReceipt{Meta: client.Meta{AsOf: v.Height}, Phase: e.Phase.String()}}, nil
}

func cosignOf(b client.EscrowSignatures) (c ledger.Cosign, err error) {
	if c.Account, err = client.AccountID(b.Account); err != nil {
		return c, err
	}
	key, err := client.ParseEscrowKey(b.Guardian)
	if err != nil {
		return c, fmt.Errorf("guardian: %w", err)
	}
	if b.TxID != "" {
		id, err := typed.Hex(b.TxID, 32)
		if err != nil {
			return c, fmt.Errorf("txid %w", err)
		}
		c.TxID = hex.EncodeToString(id)
	}
	if n := len(b.Signatures); n == 0 || n > escrow.MaxCoins {
		return c, fmt.Errorf("signatures: expected between 1 and %d, found %d", escrow.MaxCoins, n)
	}
	c.Guardian, c.Signatures = hex.EncodeToString(key[:]), b.Signatures
	return c, nil
}

// relayCosign puts valid signatures into the log.
func (s *server) relayCosign(ctx context.Context, c ledger.Cosign) (ledger.Code, error) {
	return s.relayInTurn(ctx, func(ctx context.Context) (Outcome, error) {
		if wanted, code := s.view().WantsCosign(c); !wanted {
			return Outcome{Code: code}, nil
		}
		return s.b.RelayCosign(ctx, c)
	})
}

// relayInTurn runs one relay at a time, so that each can check that no copy of its message has entered the log.
func (s *server) relayInTurn(ctx context.Context, relay func(context.Context) (Outcome, error)) (ledger.Code, error) {
	if !s.view().Epoch().Has(s.b.Status().Member) {
		return "", s.rejection(unavailable, "only a member relays a guardian's signatures: try another node")
	}
	defer admission.Idle(ctx)()
	select {
	case s.relaying <- struct{}{}:
		defer func() { <-s.relaying }()
	case <-ctx.Done():
		return "", ctx.Err()
	}
	// A caller that hangs up must not end its turn before the entry is applied.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 2*postWait)
	defer cancel()
	o, err := relay(ctx)
	return o.Code, err
}

type releaseInput struct{ Body client.EscrowRelease }

func (s *server) postRelease(ctx context.Context, in *releaseInput) (*reply[client.EscrowReleaseReceipt], error) {
	raw, err := hex.DecodeString(strings.TrimPrefix(typed.Clean(in.Body.Transaction), "0x"))
	tx := new(wire.MsgTx)
	if err != nil || !bounded.IsBitcoinTx(raw, true) || tx.Deserialize(bytes.NewReader(raw)) != nil || len(tx.TxIn) == 0 || len(tx.TxOut) == 0 {
		return nil, s.problem(ledger.Malformed, "transaction: expected a finished Bitcoin transaction in hex, not a PSBT")
	}
	v := s.view()
	if err := s.checkRelease(ctx, v, tx); err != nil {
		return nil, s.answer(err)
	}
	err = s.askEndpoint(ctx, func(ctx context.Context) error { return s.b.BroadcastRelease(ctx, raw) })
	if refused, ok := errors.AsType[*ReleaseRefused](err); ok {
		return nil, s.rejection(ledger.NotAllowed, "%s", refused)
	}
	if err != nil {
		s.log.Debug("api: release not broadcast", "txid", tx.TxID(), "err", err)
		return nil, s.rejection(unavailable, "this node cannot broadcast at the moment: try again, or send the transaction through any Bitcoin node")
	}
	return &reply[client.EscrowReleaseReceipt]{client.EscrowReleaseReceipt{Meta: client.Meta{AsOf: v.Height}, TxID: tx.TxID()}}, nil
}

// checkRelease returns a problem unless every input spends a permitted coin by its release script, with valid
// signatures. The node therefore relays no other transaction.
func (s *server) checkRelease(ctx context.Context, v view, tx *wire.MsgTx) error {
	spent := txscript.NewMultiPrevOutFetcher(nil)
	for _, in := range tx.TxIn {
		k, _ := v.EscrowCoins.Get(in.PreviousOutPoint.String())
		if k.Permit == nil {
			return s.rejection(ledger.NotAllowed, "the input %s is not an escrow's coin with a permit: its loan has not ended, or it is spent", in.PreviousOutPoint)
		}
		if spent.FetchPrevOutput(in.PreviousOutPoint) != nil {
			return s.problem(ledger.Malformed, "transaction: it spends "+k.Coin.Outpoint+" twice")
		}
		e, _ := v.Escrows.Get(k.Account)
		if len(in.Witness) != 4 || !bytes.Equal(in.Witness[2], e.Contract.Script(escrow.Release)) {
			return s.rejection(ledger.BadSignature, "the input %s is not signed for the release script", in.PreviousOutPoint)
		}
		spent.AddPrevOut(in.PreviousOutPoint, wire.NewTxOut(int64(k.Coin.Sats), e.Contract.OutputScript()))
		if err := admission.Yield(ctx); err != nil {
			return err
		}
	}
	hashes := txscript.NewTxSigHashes(tx, spent)
	for i, in := range tx.TxIn {
		coin := spent.FetchPrevOutput(in.PreviousOutPoint)
		engine, err := txscript.NewEngine(coin.PkScript, tx, i, txscript.StandardVerifyFlags, nil, hashes, coin.Value, spent)
		if err != nil || engine.Execute() != nil {
			return s.rejection(ledger.BadSignature, "the signature or the permit of the input %s is invalid", in.PreviousOutPoint)
		}
		if err := admission.Yield(ctx); err != nil {
			return err
		}
	}
	return nil
}
