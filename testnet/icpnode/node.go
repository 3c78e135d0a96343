package icpnode

import (
	"bytes"
	"cmp"
	"crypto/ed25519"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/big"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/coffer-network/coffer/chains/icp/wire"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/decred/dcrd/dcrec/secp256k1/v4"
	"github.com/decred/dcrd/dcrec/secp256k1/v4/ecdsa"
	"github.com/fxamacker/cbor/v2"
)

const (
	// ICP, USDC and Token are the ledgers' canister IDs. Those of ICP and ckUSDC are the same as on the main network.
	ICP   = "ryjl3-tyaaa-aaaaa-aaaba-cai"
	USDC  = "xevnm-gaaaa-aaaar-qafnq-cai"
	Token = "mxzaz-hqaaa-aaaar-qaada-cai"

	// maxBody exceeds the size of any request that a replica accepts.
	maxBody = 2 << 20
	// maxIngress is how far in the future a request may expire, including an allowance for clock skew.
	maxIngress = 5*time.Minute + 30*time.Second
	// keep is how many requests are remembered.
	keep = 10_000

	keylessPrefix = "/keyless"
)

// Config describes a network.
type Config struct {
	Seed []byte           // from which all keys are derived
	Now  func() time.Time // if nil, time.Now
	Path string           // file that stores the ledgers' blocks; if empty, they are not stored
}

// Node is the replica. It is an http.Handler that serves the Internet Computer's API, and a faucet at /faucet.
// Below /keyless, it serves the same API as a gateway whose status omits the optional root key.
type Node struct {
	now     func() time.Time
	root    subnet
	other   subnet
	replica ed25519.PrivateKey

	mu       sync.Mutex
	ledgers  map[string]*book // by canister
	requests map[[32]byte]*request
	order    [][32]byte
	waiting  []*request
	slow     bool
	old      bool // the current request uses API version 2, which lists all canister ranges together
	file     *os.File

	served int               // requests to the network's interface so far
	cache  map[string]cached // replies to queries
}

// request is an accepted call, which may be executed later.
type request struct {
	canister, sender []byte
	method           string
	arg              []byte
	expiry           uint64
	state            dir // its status in a certificate; nil until it has run
}

// New returns a network with the blocks that are stored in cfg.Path, if any.
func New(cfg Config) (*Node, error) {
	n := &Node{now: cfg.Now, requests: map[[32]byte]*request{}, cache: map[string]cached{}}
	if n.now == nil {
		n.now = time.Now
	}
	var err error
	if n.root, err = newSubnet(cfg.Seed, "root"); err != nil {
		return nil, err
	}
	if n.other, err = newSubnet(cfg.Seed, "other"); err != nil {
		return nil, err
	}
	seed := derive(cfg.Seed, "replica")
	n.replica = ed25519.NewKeyFromSeed(seed[:ed25519.SeedSize])
	n.ledgers = map[string]*book{
		string(canister(ICP)):   {id: canister(ICP), on: &n.root, symbol: "ICP", decimals: 8, encode: encodeNative},
		string(canister(USDC)):  {id: canister(USDC), on: &n.other, symbol: "ckUSDC", decimals: 6, encode: encodeICRC3},
		string(canister(Token)): {id: canister(Token), on: &n.other, symbol: "ckTEST", decimals: 8, encode: encodeICRC3},
	}
	for _, b := range n.ledgers {
		b.reset()
	}
	return n, n.restore(cfg.Path)
}

func canister(text string) []byte {
	b, err := address.ParsePrincipal(text)
	if err != nil {
		panic(err)
	}
	return b
}

// RootKey returns the DER-encoded key that verifies all certificates.
func (n *Node) RootKey() []byte { return n.root.der }

// Fund mints to an account, as the faucet does, and returns the block's index.
func (n *Node) Fund(ledger, to string, units uint64) (uint64, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	b, err := n.ledger(ledger)
	if err != nil {
		return 0, err
	}
	a, err := address.ParseICPAccount(to)
	if err != nil {
		return 0, err
	}
	if a.Owner == nil && b.symbol != "ICP" {
		return 0, fmt.Errorf("the ledger of %s accepts principals and their subaccounts, but not 64-digit account identifiers", b.symbol)
	}
	return b.add(entry{Op: opMint, To: a, Amount: new(big.Int).SetUint64(units)}, n.now().Add(b.on.ahead))
}

func (n *Node) ledger(name string) (*book, error) {
	id, err := address.ParsePrincipal(name)
	if b := n.ledgers[string(id)]; err == nil && b != nil {
		return b, nil
	}
	return nil, fmt.Errorf("no ledger %.63q", name)
}

// Ahead sets the clock of the tokens' subnet ahead of the ICP ledger's, because the clocks of real subnets differ.
func (n *Node) Ahead(by time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.other.ahead = by
}

// withLedger calls f with the node locked, if there is a ledger of this name.
func (n *Node) withLedger(name string, f func(*book)) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	b, err := n.ledger(name)
	if err == nil {
		f(b)
	}
	return err
}

// Blocks returns the number of blocks in a ledger.
func (n *Node) Blocks(ledger string) (count uint64) {
	_ = n.withLedger(ledger, func(b *book) { count = uint64(len(b.blocks)) }) // An unknown ledger has none.
	return count
}

// Moves returns the transfer in each block of a ledger.
func (n *Node) Moves(ledger string) (moves []Move) {
	_ = n.withLedger(ledger, func(b *book) { moves = slices.Clone(b.moves) }) // An unknown ledger has none.
	return moves
}

// SetFee changes what a transfer costs on a ledger.
func (n *Node) SetFee(ledger string, units uint64) error {
	return n.withLedger(ledger, func(b *book) { b.fee = new(big.Int).SetUint64(units) })
}

// Archive moves all but the newest blocks of a ledger to its archive, from which clients must then fetch them.
func (n *Node) Archive(ledger string, newest int) error {
	return n.withLedger(ledger, func(b *book) { b.archived = max(len(b.blocks)-newest, 0) })
}

// Slow(true) makes the node accept calls without executing them, as if its queue were full. Slow(false) executes the
// waiting calls that have not expired.
func (n *Node) Slow(on bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.slow = on; on {
		return
	}
	for _, r := range n.waiting {
		n.run(r)
	}
	n.waiting = nil
}

func (n *Node) run(r *request) {
	if r.expiry < uint64(n.now().UnixNano()) {
		return
	}
	reply, err := n.execute(r, true)
	if err != nil {
		r.state = dir{"status": "rejected", "reject_code": wire.AppendLEB(nil, 5), "reject_message": err.Error(), "error_code": "IC0536"}
		return
	}
	r.state = dir{"status": "replied", "reply": reply}
}

func (n *Node) execute(r *request, update bool) ([]byte, error) {
	b := n.ledgers[string(r.canister)]
	if b == nil {
		for _, l := range n.ledgers {
			if bytes.Equal(l.archive(), r.canister) {
				return l.old(r.method, r.arg)
			}
		}
		return nil, fmt.Errorf("canister %s not found", address.Principal(r.canister))
	}
	if update {
		if reply, known, err := b.update(r, n.now().Add(b.on.ahead)); known || err != nil {
			return reply, err
		}
	}
	if !update && readsBlocks(r.method) {
		return n.replicaQuery(b, r)
	}
	return b.query(n, r.method, r.arg, update)
}

// ServeHTTP answers as a replica does, and funds accounts.
func (n *Node) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxBody))
	if err != nil {
		http.Error(w, "too long", http.StatusRequestEntityTooLarge)
		return
	}
	path, keyless := strings.CutPrefix(r.URL.Path, keylessPrefix)
	part := strings.Split(path, "/") // "", api, version, canister or subnet, id, what
	switch {
	case r.URL.Path == "/faucet" && r.Method == http.MethodPost:
		n.faucet(w, r)
	case len(part) == 4 && part[1] == "api" && part[3] == "status":
		status := map[string]any{"replica_health_status": "healthy", "ic_api_version": "0.18.0"}
		if !keyless {
			status["root_key"] = n.root.der
		}
		answer(w, status)
	case len(part) == 6 && part[1] == "api" && r.Method == http.MethodPost:
		if n.throttles() {
			http.Error(w, "too many requests", http.StatusTooManyRequests)
			return
		}
		id, err := address.ParsePrincipal(part[4])
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		n.ask(w, part[2], part[5], id, body)
	default:
		http.NotFound(w, r)
	}
}

func (n *Node) faucet(w http.ResponseWriter, r *http.Request) {
	units, ok := new(big.Int).SetString(r.FormValue("units"), 10)
	ledger := cmp.Or(r.FormValue("ledger"), ICP)
	if !ok || !units.IsUint64() {
		http.Error(w, "units: not a number", http.StatusBadRequest)
		return
	}
	block, err := n.Fund(ledger, r.FormValue("to"), units.Uint64())
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	_, _ = fmt.Fprintln(w, block)
}

// envelope is a request with its sender's authentication.
type envelope struct {
	Content struct {
		Type     string     `cbor:"request_type"`
		Canister []byte     `cbor:"canister_id"`
		Method   string     `cbor:"method_name"`
		Arg      []byte     `cbor:"arg"`
		Sender   []byte     `cbor:"sender"`
		Expiry   uint64     `cbor:"ingress_expiry"`
		Nonce    []byte     `cbor:"nonce"`
		Paths    [][][]byte `cbor:"paths"`
	} `cbor:"content"`
	Pub        []byte `cbor:"sender_pubkey"`
	Sig        []byte `cbor:"sender_sig"`
	Delegation []any  `cbor:"sender_delegation"`
}

func (n *Node) ask(w http.ResponseWriter, version, what string, id, body []byte) {
	var e envelope
	if err := wire.Decoder.Unmarshal(body, &e); err != nil {
		http.Error(w, "not an envelope: "+err.Error(), http.StatusBadRequest)
		return
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.old = version == "v2"
	of, err := n.admit(e, body)
	if err == nil && what != "read_state" && !bytes.Equal(e.Content.Canister, id) {
		err = errors.New("the address names another canister")
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	c := e.Content
	r := &request{canister: c.Canister, sender: c.Sender, method: c.Method, arg: c.Arg, expiry: c.Expiry}
	switch what {
	case "query":
		n.answerQuery(w, of, r)
	case "call":
		n.call(w, version, of, r)
	case "read_state":
		on := n.subnetOf(id)
		answer(w, map[string]any{"certificate": n.certificate(on, n.asked(c.Paths, c.Sender))})
	default:
		http.Error(w, "not found", http.StatusNotFound)
	}
}

// admit checks a request's expiry and signature as a replica does, and returns its ID.
func (n *Node) admit(e envelope, body []byte) (id [32]byte, err error) {
	var whole struct {
		Content map[string]any `cbor:"content"`
	}
	if err := wire.Decoder.Unmarshal(body, &whole); err != nil {
		return id, err
	}
	if id, err = wire.Hash(whole.Content); err != nil {
		return id, err
	}
	now := uint64(n.now().UnixNano())
	if e.Content.Expiry < now || e.Content.Expiry > now+uint64(maxIngress) {
		return id, errors.New("Invalid request expiry: ingress_expiry not within expected range") //nolint:staticcheck // as replicas say it
	}
	if len(e.Delegation) > 0 {
		return id, errors.New("delegations of senders are not known here")
	}
	if len(e.Content.Sender) == 1 && e.Content.Sender[0] == 4 {
		return id, nil
	}
	if !signedBy(e.Pub, e.Content.Sender, append([]byte("\x0aic-request"), id[:]...), e.Sig) {
		return id, errors.New("signature refused")
	}
	return id, nil
}

// derSecp256k1 is the DER prefix of an uncompressed secp256k1 key.
var derSecp256k1 = []byte("\x30\x56\x30\x10\x06\x07\x2a\x86\x48\xce\x3d\x02\x01\x06\x05\x2b\x81\x04\x00\x0a\x03\x42\x00")

func signedBy(der, sender, message, sig []byte) bool {
	if !bytes.Equal(selfAuthenticating(der), sender) || len(sig) != 64 {
		return false
	}
	if len(der) > 32 && bytes.Equal(address.ICPKey(der[len(der)-32:]), der) {
		return ed25519.Verify(der[len(der)-32:], message, sig)
	}
	raw, ok := bytes.CutPrefix(der, derSecp256k1)
	pub, err := secp256k1.ParsePubKey(raw)
	if !ok || err != nil {
		return false
	}
	var r, s secp256k1.ModNScalar
	r.SetByteSlice(sig[:32])
	s.SetByteSlice(sig[32:])
	h := sha256.Sum256(message)
	return ecdsa.NewSignature(&r, &s).Verify(h[:], pub)
}

// call executes a request once. A repeated request receives the first one's result.
func (n *Node) call(w http.ResponseWriter, version string, id [32]byte, r *request) {
	known := n.requests[id]
	if known == nil {
		if known = r; len(n.order) == keep {
			delete(n.requests, n.order[0])
			n.order = n.order[1:]
		}
		n.requests[id], n.order = r, append(n.order, id)
		if n.slow {
			n.waiting = append(n.waiting, r)
		} else {
			n.run(r)
		}
	}
	if version == "v2" || known.state == nil {
		w.WriteHeader(http.StatusAccepted)
		return
	}
	if b := n.ledgers[string(r.canister)]; b != nil {
		b.noteShown()
	}
	status := dir{"request_status": dir{string(id[:]): known.state}}
	answer(w, map[string]any{"status": "replied", "certificate": n.certificate(n.subnetOf(r.canister), status)})
}

// asked returns the requested statuses that a sender may read, which are those of their own requests.
func (n *Node) asked(paths [][][]byte, sender []byte) dir {
	all := dir{}
	for _, p := range paths {
		if len(p) < 2 || string(p[0]) != "request_status" || len(p[1]) != 32 {
			continue
		}
		if r := n.requests[[32]byte(p[1])]; r != nil && r.state != nil && bytes.Equal(r.sender, sender) {
			all[string(p[1])] = r.state
		}
	}
	return dir{"request_status": all}
}

func (n *Node) answerQuery(w http.ResponseWriter, id [32]byte, r *request) {
	reply, err := n.execute(r, false)
	out := map[string]any{"status": "replied", "reply": map[string]any{"arg": reply}}
	if err != nil {
		out = map[string]any{"status": "rejected", "reject_code": uint64(5), "reject_message": err.Error(), "error_code": "IC0536"}
	}
	at := uint64(n.now().UnixNano())
	said := map[string]any{"timestamp": at, "request_id": id[:]}
	maps.Copy(said, out)
	h, err := wire.Hash(said)
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	out["signatures"] = []any{map[string]any{
		"timestamp": at, "identity": n.replicaID(), "signature": ed25519.Sign(n.replica, append([]byte("\x0bic-response"), h[:]...)),
	}}
	answerIndefinite(w, out)
}

// answerIndefinite writes a map of indefinite length, which is how replicas encode a query reply.
func answerIndefinite(w http.ResponseWriter, fields map[string]any) {
	const tagBytes, indefiniteMap, end = 3, 0xbf, 0xff
	b := marshal(fields)
	b[tagBytes] = indefiniteMap // A map of fewer than 24 fields has a header of one byte.
	w.Header().Set("Content-Type", "application/cbor")
	_, _ = w.Write(append(b, end))
}

// answer writes self-described CBOR.
func answer(w http.ResponseWriter, v any) {
	w.Header().Set("Content-Type", "application/cbor")
	_, _ = w.Write(marshal(v))
}

var encoder = func() cbor.EncMode {
	m, err := cbor.CoreDetEncOptions().EncMode()
	if err != nil {
		panic(err)
	}
	return m
}()

func marshal(v any) []byte {
	b, err := encoder.Marshal(cbor.Tag{Number: 55799, Content: v})
	if err != nil {
		panic(err)
	}
	return b
}
