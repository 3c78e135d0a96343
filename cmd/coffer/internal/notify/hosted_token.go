package notify

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/coffer-network/coffer/internal/userfile"
)

const confirmWithin = 24 * time.Hour

// grant is the content of a link in an email. Since the link carries it, an unconfirmed request takes no storage.
// It is encrypted, because proxies log URLs.
type grant struct {
	Address, Account string
	ExpiresUnix      int64 // 0 if it does not expire
}

// loadTokenKey reads the key of the links, and creates it at the first start.
func loadTokenKey(dir string) (cipher.AEAD, error) {
	file := filepath.Join(dir, "links.key")
	key, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		key = make([]byte, 32)
		_, _ = rand.Read(key) // It never fails.
		err = userfile.Write(file, key, userfile.New)
	}
	if err != nil {
		return nil, fmt.Errorf("load the key of the links: %w", err)
	}
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, fmt.Errorf("%s is damaged: %w", file, err)
	}
	return cipher.NewGCMWithRandomNonce(block)
}

// link returns a URL whose token is valid only under the given path.
func (h *host) link(path string, g grant) string {
	sealed := h.tokens.Seal(nil, nil, fmt.Appendln(nil, g.Address, g.Account, g.ExpiresUnix), []byte(path))
	return h.URL + path + base64.RawURLEncoding.EncodeToString(sealed)
}

func (h *host) openToken(path, token string, now time.Time) (g grant, valid bool) {
	b, err := base64.RawURLEncoding.DecodeString(token)
	if err == nil {
		b, err = h.tokens.Open(nil, nil, b, []byte(path))
	}
	if err == nil {
		_, err = fmt.Sscan(string(b), &g.Address, &g.Account, &g.ExpiresUnix)
	}
	return g, err == nil && (g.ExpiresUnix == 0 || now.Unix() < g.ExpiresUnix)
}
