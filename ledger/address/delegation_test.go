package address

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"math/big"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/internal/iccert/iccerttest"
)

const (
	sessionEnds   = 1_800_000_000
	delegatedText = "a request"
)

func signedInSession(s iccerttest.Session) Delegated {
	return Delegated{Principal(s.Principal()), s.PublicKey(), []byte(delegatedText), sessionEnds, s.Sign(delegatedText)}
}

// expectVerdict requires success if want is empty, and otherwise an error that contains it.
func expectVerdict(t *testing.T, name string, d Delegated, want string) {
	t.Helper()
	if err := d.Verify(iccerttest.Root.Hex()); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
		t.Errorf("%s: got %v, want %q", name, err, want)
	}
}

func TestDelegatedCertificate(t *testing.T) {
	type session = iccerttest.Session
	const stranger = iccerttest.Key(7)
	below, above := []byte{0, 0, 0, 0, 0, 0, 0, 6, 1, 1}, []byte{0, 0, 0, 0, 0, 0, 0, 8, 1, 1}
	for name, tc := range map[string]struct {
		change func(*session)
		want   string
	}{
		"a subnet":                  {func(*session) {}, ""},
		"sharded ranges":            {func(s *session) { s.Sharded = true }, ""},
		"the root subnet":           {func(s *session) { s.Certifier, s.Delegator = iccerttest.Root, 0 }, ""},
		"a subnet posing as root":   {func(s *session) { s.Delegator = 0 }, "does not match the key"},
		"another network":           {func(s *session) { s.Delegator = stranger }, "delegation: certificate rejected"},
		"another subnet's key":      {func(s *session) { s.Certifier = stranger }, "does not match the key"},
		"an application subnet":     {func(s *session) { s.Type = "application" }, ""},
		"a cloud engine":            {func(s *session) { s.Type = "cloud_engine" }, "cloud engine"},
		"a hidden subnet type":      {func(s *session) { s.Type = "" }, "cloud engine"},
		"a range below":             {func(s *session) { s.Range = [2][]byte{below, below} }, "does not host"},
		"a sharded range above":     {func(s *session) { s.Range, s.Sharded = [2][]byte{above, above}, true }, "does not host"},
		"targets that are left out": {func(s *session) { s.Target = above }, "restricted"},
		"a leaf with a value":       {func(s *session) { s.Leaf = []byte{1} }, "did not sign"},
		"a session that ends early": {func(s *session) { s.Expiration-- }, "sign in again"},
	} {
		s := iccerttest.NewSession(sessionEnds)
		tc.change(&s)
		expectVerdict(t, name, signedInSession(s), tc.want)
	}
}

func TestDelegatedRequest(t *testing.T) {
	s := iccerttest.NewSession(sessionEnds)
	signature := ed25519.Sign(s.Key, []byte(requestDomain+delegatedText))
	withField := func(name string, value any) func(*Delegated) {
		link := s.Delegation()
		link[name] = value
		return func(d *Delegated) { d.Signature = iccerttest.Encode(signature, link) }
	}
	withProof := func(tree, certificate any) func(*Delegated) {
		return withField("signature", iccerttest.Marshal(map[string]any{"tree": tree, "certificate": iccerttest.Marshal(certificate)}))
	}
	withKey := func(der []byte) func(*Delegated) {
		return func(d *Delegated) { d.PublicKeyDER, d.Principal = der, Principal(selfPrincipal(der)) }
	}
	withBytes := func(change func([]byte) []byte) func(*Delegated) {
		return func(d *Delegated) {
			b, _ := base64.StdEncoding.DecodeString(d.Signature)
			d.Signature = base64.StdEncoding.EncodeToString(change(b))
		}
	}
	otherUser, otherCanister := s, s
	otherUser.Seed, otherCanister.Canister = []byte("another user"), []byte{9}
	tree, certificate := s.CanisterSignature()
	_, otherCertificate := otherUser.CanisterSignature()
	_, nested := s.CanisterSignature()
	nested["delegation"] = map[string]any{"subnet_id": []byte{1}, "certificate": iccerttest.Marshal(certificate)}
	deep := iccerttest.Path([]byte{}, slices.Repeat([][]byte{{1}}, maxDelegatedDepth)...)
	for name, tc := range map[string]struct {
		change func(*Delegated)
		want   string
	}{
		"another message":    {func(d *Delegated) { d.Message = []byte("another") }, "not signed by the session key"},
		"another signer":     {func(d *Delegated) { d.Principal = Principal(otherUser.Principal()) }, "belongs to"},
		"a later expiry":     {func(d *Delegated) { d.Expires++ }, "sign in again"},
		"a negative expiry":  {func(d *Delegated) { d.Expires = -1 }, "sign in again"},
		"a line break":       {func(d *Delegated) { d.Signature = d.Signature[:8] + "\n" + d.Signature[8:] }, "base64"},
		"no delegation":      {func(d *Delegated) { d.Signature = iccerttest.Encode(signature) }, "1 to 4"},
		"no domain":          {func(d *Delegated) { d.Signature = iccerttest.Encode(ed25519.Sign(s.Key, d.Message), s.Delegation()) }, "session key"},
		"another user":       {withKey(otherUser.PublicKey()), "did not sign"},
		"another canister":   {withKey(otherCanister.PublicKey()), "does not cover"},
		"an ordinary key":    {withKey(iccerttest.Ed25519DER(s.Key)), "canister signature key"},
		"a byte after a key": {withKey(append(s.PublicKey(), 0)), "canister signature key"},
		"a cut canister ID":  {withKey([]byte("\x30\x13" + canisterKeyAlgorithm + "\x03\x03\x00\x1d\x01")), "canister signature key"},
		"a trailing byte":    {withBytes(func(b []byte) []byte { return append(b, 0) }), "deterministic"},
		"a long length":      {withBytes(func(b []byte) []byte { return append([]byte{0xb8, 2}, b[1:]...) }), "deterministic"},
		"a capital letter":   {withBytes(func(b []byte) []byte { return bytes.Replace(b, []byte("pubkey"), []byte("Pubkey"), 1) }), "deterministic"},
		"an extended life":   {withField("expiration", s.Expiration+1), "did not sign"},
		"targets":            {withField("targets", [][]byte{s.Canister}), "no targets"},
		"permissions":        {withField("permissions", "queries"), "no targets or permissions"},
		"too long":           {withField("signature", make([]byte, maxDelegatedBytes)), "longer than"},
		"too deep":           {withProof([]any{1, deep, tree}, certificate), "must have a canister signature"},
		"another tree":       {withProof(tree, otherCertificate), "does not cover"},
		"nested subnets":     {withProof(tree, nested), "a delegation of a delegation"},
		"a tag":              {withField("signature", append([]byte{0xd9, 0xd9, 0xf7}, s.Delegation()["signature"].([]byte)...)), "deterministic"},
	} {
		d := signedInSession(s)
		tc.change(&d)
		expectVerdict(t, name, d, tc.want)
		if d.Precheck() == nil {
			t.Errorf("%s: only a pairing rejects it", name)
		}
	}
	d := signedInSession(s)
	if d.Verify("") == nil || d.Verify(ICPMainnetRootKey) == nil ||
		Verify(SchemeICDelegation, NetworkIC, d.Principal, d.Message, d.Signature, Extras{PublicKeyDER: d.PublicKeyDER}) {
		t.Error("the signature is accepted without its network's root key")
	}
}

func TestDelegatedChain(t *testing.T) {
	s := iccerttest.NewSession(sessionEnds)
	last, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	header, _ := hex.DecodeString(derP256)
	point, _ := last.PublicKey.Bytes()
	r, low, err := ecdsa.Sign(rand.Reader, last, sha256Of([]byte(requestDomain+delegatedText)))
	if err != nil {
		t.Fatal(err)
	}
	high := new(big.Int).Sub(elliptic.P256().Params().N, low)
	if high.Cmp(low) < 0 {
		low, high = high, low
	}
	link := func(by ed25519.PrivateKey, to []byte, expiration uint64, target []byte) map[string]any {
		return map[string]any{"pubkey": to, "expiration": expiration, "signature": ed25519.Sign(by, iccerttest.DelegationMessage(to, expiration, target))}
	}
	der := slices.Concat(header, point)
	again, final := link(s.Key, iccerttest.Ed25519DER(s.Key), s.Expiration, nil), link(s.Key, der, s.Expiration, nil)
	for name, tc := range map[string]struct {
		links []map[string]any
		s     *big.Int
		want  string
	}{
		"the longest chain": {[]map[string]any{again, again, final}, low, ""},
		"a longer chain":    {[]map[string]any{again, again, again, final}, low, "1 to 4"},
		"a high s":          {[]map[string]any{final}, high, "session key"},
		"a forged s":        {[]map[string]any{final}, big.NewInt(1), "session key"},
		"a skipped key":     {nil, low, "session key"},
		"an expired link":   {[]map[string]any{link(s.Key, der, s.Expiration-1, nil)}, low, "sign in again"},
		"a restricted link": {[]map[string]any{link(s.Key, der, s.Expiration, s.Canister)}, low, "delegation 2"},
		"a stranger's link": {[]map[string]any{link(ed25519.NewKeyFromSeed(make([]byte, 32)), der, s.Expiration, nil)}, low, "delegation 2"},
	} {
		d := signedInSession(s)
		signature := append(r.FillBytes(make([]byte, 32)), tc.s.FillBytes(make([]byte, 32))...)
		d.Signature = iccerttest.Encode(signature, append([]map[string]any{s.Delegation()}, tc.links...)...)
		expectVerdict(t, name, d, tc.want)
	}
}

// The SDK made this signature from a delegation of sdk/test/icp-provider.ts, which uses DFINITY's library.
func TestDelegatedBySDK(t *testing.T) {
	b, err := os.ReadFile("testdata/delegation.json")
	if err != nil {
		t.Fatal(err)
	}
	var v struct {
		RootKey, Principal, PublicKey, Text, Signature string
		Expires                                        int64
	}
	if err := json.Unmarshal(b, &v); err != nil {
		t.Fatal(err)
	}
	der, _ := hex.DecodeString(v.PublicKey)
	if err := (Delegated{v.Principal, der, []byte(v.Text), v.Expires, v.Signature}).Verify(v.RootKey); err != nil {
		t.Error(err)
	}
}

// No single changed byte leaves a signature valid, or causes a panic.
func TestDelegatedEveryByteCounts(t *testing.T) {
	d, root := signedInSession(iccerttest.NewSession(sessionEnds)), iccerttest.Root.Hex()
	b, _ := base64.StdEncoding.DecodeString(d.Signature)
	for i := range b {
		changed := bytes.Clone(b)
		changed[i] ^= 1 << (i % 8)
		if d.Signature = base64.StdEncoding.EncodeToString(changed); d.Verify(root) == nil {
			t.Errorf("byte %d can be changed", i)
		}
	}
}

func BenchmarkDelegated(b *testing.B) {
	d, root := signedInSession(iccerttest.NewSession(sessionEnds)), iccerttest.Root.Hex()
	for b.Loop() {
		if err := d.Verify(root); err != nil {
			b.Fatal(err)
		}
	}
}
