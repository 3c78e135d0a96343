package icp

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/icp/wire"
	"github.com/coffer-network/coffer/chains/internal/endpoint"
	"github.com/coffer-network/coffer/internal/iccert"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
)

const (
	// callTimeout bounds a request. A replica answers a call when it has been executed, or after about ten seconds.
	callTimeout = 30 * time.Second
	// maxAnswer exceeds the largest response that a replica can send.
	maxAnswer = 4 << 20
	// questionLife is the time until an anonymous request expires. Replicas accept at most five minutes.
	questionLife = 4 * time.Minute
	// oldest is the maximum age of the certificate for an endpoint's newest state.
	oldest = 2 * time.Minute
)

// anonymous is the principal that sends unsigned requests.
var anonymous = []byte{0x04}

// response is a replica's response. The request determines which fields are set.
type response struct {
	Status      string               `cbor:"status"`
	Reply       struct{ Arg []byte } `cbor:"reply"`
	Message     string               `cbor:"reject_message"`
	RejectCode  uint64               `cbor:"reject_code"`
	ErrorCode   string               `cbor:"error_code"`
	Certificate []byte               `cbor:"certificate"`
	RootKey     []byte               `cbor:"root_key"`
}

// overloaded reports whether a replica rejected the request for a reason that passes by itself, such
// as a full queue. A canister without cycles has the same reject code, but may stay that way.
func (r response) overloaded() bool {
	const sysTransient, outOfCycles = 2, "IC0207"
	return r.RejectCode == sysTransient && r.ErrorCode != outOfCycles
}

// errWaits means that the replica has accepted a call but has not reported its result yet.
var errWaits = errors.New("the call was accepted but has not been executed yet")

// errStopped means that a canister rejects queries or certifies no blocks. A token's canister may be out of
// cycles or implement another interface, which must not delay payouts of ICP.
var errStopped = errors.New("the canister does not report its transactions")

// post sends body to a path, or makes a GET request if body is nil.
func (c *Chain) post(ctx context.Context, path string, body []byte) (r response, err error) {
	method := http.MethodGet
	if body != nil {
		method = http.MethodPost
	}
	q, err := http.NewRequestWithContext(ctx, method, c.at.URL+path, bytes.NewReader(body))
	if err != nil {
		return r, err
	}
	q.Header.Set("Content-Type", "application/cbor")
	resp, err := c.at.Client.Do(q)
	if err != nil {
		return r, fmt.Errorf("%w: %w", chains.ErrTransport, c.at.Hide(err))
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(http.MaxBytesReader(nil, resp.Body, maxAnswer))
	if err != nil {
		return r, fmt.Errorf("%w: %w", chains.ErrTransport, c.at.Hide(err))
	}
	switch {
	case resp.StatusCode == http.StatusOK:
		if err := wire.Decoder.Unmarshal(b, &r); err != nil {
			return r, fmt.Errorf("%w: %w", chains.ErrEndpoint, err)
		}
		if r.overloaded() {
			return r, c.at.Hide(fmt.Errorf("%w: %.200q", chains.ErrTransport, r.Message))
		}
		return r, nil
	case resp.StatusCode == http.StatusAccepted:
		return r, fmt.Errorf("%w: %w", chains.ErrTransport, errWaits)
	}
	err = c.at.Hide(fmt.Errorf("status %d: %s", resp.StatusCode, bytes.TrimSpace(b)))
	switch resp.StatusCode {
	case http.StatusUnauthorized, http.StatusForbidden:
		err = fmt.Errorf("%w: %w", chains.ErrCredentials, err)
	case http.StatusBadRequest:
		return r, fmt.Errorf("%w: %w", chains.ErrRefused, err)
	}
	return r, fmt.Errorf("%w: %w", chains.ErrTransport, err)
}

// question builds an anonymous request and its encoded envelope.
func (c *Chain) question(kind string, canister []byte, method string, args []any) (content, []byte) {
	q := content{
		Type: kind, Canister: canister, Method: method, Arg: wire.Encode(args...), Sender: anonymous,
		Expiry: uint64(c.now().Add(questionLife).UnixNano()),
	}
	return q, append(bytes.Clone(cborTag), ledger.Marshal(envelope{Content: q})...)
}

// query makes a query call. A single replica answers it, so the reply is not certified.
func (c *Chain) query(ctx context.Context, canister []byte, method string, args ...any) (any, error) {
	_, body := c.question("query", canister, method, args)
	r, err := c.post(ctx, "/api/v3/canister/"+address.Principal(canister)+"/query", body)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", method, err)
	}
	if r.Status != "replied" {
		return nil, c.at.Hide(fmt.Errorf("%s: %w: %w: %.200q", method, chains.ErrEndpoint, errStopped, r.Message))
	}
	v, err := wire.DecodeOne(r.Reply.Arg)
	if err != nil {
		return nil, fmt.Errorf("%s: %w: %w", method, chains.ErrEndpoint, err)
	}
	return v, nil
}

// ask makes an update call, which the whole subnet executes and whose reply it certifies.
func (c *Chain) ask(ctx context.Context, canister []byte, method string, args ...any) (any, error) {
	q, body := c.question("call", canister, method, args)
	id, err := q.id()
	if err != nil {
		return nil, err
	}
	v, err := c.call(ctx, canister, id, body)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", method, err)
	}
	return v, nil
}

// call posts an envelope and returns the certified reply.
func (c *Chain) call(ctx context.Context, canister []byte, id [32]byte, body []byte) (any, error) {
	r, err := c.post(ctx, "/api/v4/canister/"+address.Principal(canister)+"/call", body)
	if err != nil {
		return nil, err
	}
	if r.Status != "replied" {
		return nil, c.at.Hide(fmt.Errorf("%w: %s: %.200q", chains.ErrRefused, r.Status, r.Message))
	}
	cert, err := c.certificate(r.Certificate, canister)
	if err != nil {
		return nil, err
	}
	state := func(what string) []byte { return cert.Leaf([]byte("request_status"), id[:], []byte(what)) }
	switch string(state("status")) {
	case "replied":
		v, err := wire.DecodeOne(state("reply"))
		if err != nil {
			return nil, fmt.Errorf("%w: %w", chains.ErrEndpoint, err)
		}
		return v, nil
	case "rejected":
		return nil, fmt.Errorf("%w: %.200q", chains.ErrRefused, state("reject_message"))
	}
	return nil, fmt.Errorf("%w: %w", chains.ErrTransport, errWaits)
}

// certificate verifies that a certificate comes from the canister's subnet and is recent.
func (c *Chain) certificate(b, canister []byte) (*wire.Certificate, error) {
	cert, err := c.verifier.Verify(b, canister)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", chains.ErrEndpoint, err)
	}
	if at := time.Unix(0, int64(cert.Time)); at.Before(c.now().Add(-oldest)) {
		return nil, fmt.Errorf("%w: its latest state is from %s", chains.ErrBehind, at.UTC().Format(time.RFC3339))
	}
	c.noteCertified(canister, cert.Time)
	return cert, nil
}

// Reach verifies that the endpoint reports the configured root key. A gateway may omit the key, and must then
// serve a certificate that the configured key verifies.
func (c *Chain) Reach(ctx context.Context) (failure error) {
	defer endpoint.Contain(&failure)
	r, err := c.post(ctx, "/api/v2/status", nil)
	if err != nil {
		return err
	}
	if bytes.Equal(r.RootKey, c.root) {
		return nil
	}
	if len(r.RootKey) == 0 {
		_, _, err := c.book(c.canister("")).queryTip(ctx, 0, 0)
		if errors.Is(err, chains.ErrBehind) { // The certificate is old, but it is this network's.
			return nil
		}
		if !errors.Is(err, iccert.ErrRejected) {
			return err
		}
	}
	return &chains.NetworkError{Is: "a network with another root key", Want: address.NetworkName(c.param.CAIP2)}
}

// Confirms reports whether this endpoint has the newest block that another endpoint observed. All other
// observations follow from that block or from certificates.
func (c *Chain) Confirms(ctx context.Context, _ chains.View, o chains.Observations) (_ bool, failure error) {
	defer endpoint.Contain(&failure)
	if err := c.Reach(ctx); err != nil {
		return false, err
	}
	found, err := c.book(c.canister("")).blocks(ctx, o.Head.Height, 1)
	if errors.Is(err, chains.ErrBehind) {
		return false, nil
	}
	return err == nil && found[0].hash == o.Head.Hash, err
}
