package chains

import "strings"

// UnlistedToken, followed by the token's contract, is the Reason of an Ignored transfer of a
// token that the cluster does not list.
const UnlistedToken = "unlisted token "

// Token returns the contract of an unlisted token, if that is why the arrival is ignored.
func (i Ignored) Token() (contract string, unlisted bool) {
	if contract, unlisted = strings.CutPrefix(i.Reason, UnlistedToken); !unlisted {
		return "", false
	}
	return contract, true
}
