package wire

import (
	"testing"

	"github.com/coffer-network/coffer/internal/iccert/iccerttest"
)

func TestVerifierRemembersOnlyWhatTheRootDelegated(t *testing.T) {
	const stranger iccerttest.Key = 7
	hosted, other := []byte{1}, []byte{2}
	// certificate is signed by signer, and has a delegation of the hosted canister to delegate.
	certificate := func(signer, delegate, delegator iccerttest.Key) []byte {
		subnet := []byte("subnet id")
		c := signer.Certify(iccerttest.Path([]byte{5}, []byte("time")))
		c["delegation"] = map[string]any{"subnet_id": subnet, "certificate": iccerttest.Marshal(delegator.Certify([]any{
			uint64(1),
			iccerttest.Path(iccerttest.Marshal([][2][]byte{{hosted, hosted}}), []byte("subnet"), subnet, []byte("canister_ranges")),
			iccerttest.Path(delegate.DER(), []byte("subnet"), subnet, []byte("public_key")),
		}))}
		return append([]byte("\xd9\xd9\xf7"), iccerttest.Marshal(c)...)
	}
	root, subnet := iccerttest.Root, iccerttest.Subnet
	v := NewVerifier(root.DER())
	for _, step := range []struct {
		name        string
		certificate []byte
		canister    []byte
		valid       bool
	}{
		{"a forged delegation", certificate(subnet, subnet, stranger), hosted, false},
		{"the same again", certificate(subnet, subnet, stranger), hosted, false},
		{"the root's delegation", certificate(subnet, subnet, root), hosted, true},
		{"the remembered key, whose delegation is no longer checked", certificate(subnet, subnet, stranger), hosted, true},
		{"a stranger's signature", certificate(stranger, subnet, root), hosted, false},
		{"a stranger's own delegation", certificate(stranger, stranger, stranger), hosted, false},
		{"a canister that the subnet does not host", certificate(subnet, subnet, root), other, false},
		{"the subnet's key in place of the root's", iccerttest.Marshal(subnet.Certify(iccerttest.Path([]byte{5}, []byte("time")))), hosted, false},
		{"the root itself", iccerttest.Marshal(root.Certify(iccerttest.Path([]byte{5}, []byte("time")))), hosted, true},
		{"a canister that has moved", certificate(stranger, stranger, root), hosted, true},
		{"no certificate", []byte("garbage"), hosted, false},
	} {
		if c, err := v.Verify(step.certificate, step.canister); (err == nil) != step.valid || err == nil && c.Time != 5 {
			t.Errorf("%s: got %+v, %v", step.name, c, err)
		}
	}
}
