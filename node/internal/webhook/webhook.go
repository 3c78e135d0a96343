// Package webhook builds requests that are signed as Standard Webhooks specifies
// (https://www.standardwebhooks.com). A node's alerts and the client's Hook both use it.
package webhook

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"net/http"
	"strconv"
	"strings"
	"time"
)

// Key returns the signing key of a secret: the decoded bytes if the secret is "whsec_" followed by
// base64, and otherwise its text. Surrounding white space is ignored.
func Key(secret string) ([]byte, error) {
	secret = strings.TrimSpace(secret)
	key := []byte(secret)
	if coded, ok := strings.CutPrefix(secret, "whsec_"); ok {
		var err error
		if key, err = base64.StdEncoding.DecodeString(coded); err != nil {
			return nil, errors.New("secret: expected base64 after whsec_")
		}
	}
	if len(key) < 16 {
		return nil, errors.New("secret: expected at least 16 bytes")
	}
	return key, nil
}

// NewRequest returns a signed POST request with a JSON body. The signature covers the current time,
// so each attempt needs a new request.
func NewRequest(ctx context.Context, url string, key []byte, id string, body []byte) (*http.Request, error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, url, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	now := strconv.FormatInt(time.Now().Unix(), 10)
	mac := hmac.New(sha256.New, key)
	mac.Write([]byte(id + "." + now + "."))
	mac.Write(body)
	r.Header.Set("Content-Type", "application/json")
	r.Header.Set("User-Agent", "coffer")
	r.Header.Set("webhook-id", id)
	r.Header.Set("webhook-timestamp", now)
	r.Header.Set("webhook-signature", "v1,"+base64.StdEncoding.EncodeToString(mac.Sum(nil)))
	return r, nil
}
