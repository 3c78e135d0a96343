package node

import (
	"github.com/coffer-network/coffer/node/internal/tomlfile"
)

// ReadTOML decodes a file that an operator edited, however their editor saved it. A key that into
// does not have is an error. Errors name the line and the key, but never a value. If edit is not
// nil, it may rewrite the text before it is decoded.
func ReadTOML(path string, into any, edit func([]byte) ([]byte, error)) error {
	return tomlfile.Read(path, into, edit)
}
