package recovery

import (
	"encoding/hex"
	"fmt"
	"strings"

	"github.com/coffer-network/coffer/ledger"
)

func FormatMemberSig(s ledger.MemberSig) string {
	return s.Member.String() + ":" + hex.EncodeToString(s.Sig[:])
}

// ParseMemberSig reads what FormatMemberSig wrote.
func ParseMemberSig(text string) (m ledger.MemberSig, err error) {
	member, sig, _ := strings.Cut(strings.TrimSpace(text), ":")
	err = m.Member.UnmarshalText([]byte(member))
	b, err1 := hex.DecodeString(sig)
	if err != nil || err1 != nil || len(b) != len(m.Sig) {
		return m, fmt.Errorf("signature %q must have the form MEMBER:SIGNATURE, both in hex", text)
	}
	m.Sig = [64]byte(b)
	return m, nil
}
