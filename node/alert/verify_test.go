package alert

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/node/api/apitest"
)

// verifyStandard checks webhook-signature, and rejects a timestamp that is off by more than five minutes.
func verifyStandard(secret string, h http.Header, body []byte) bool {
	key := []byte(secret)
	if coded, ok := strings.CutPrefix(secret, "whsec_"); ok {
		if b, err := base64.StdEncoding.DecodeString(coded); err == nil && len(b) >= 16 {
			key = b
		}
	}
	mac := hmac.New(sha256.New, key)
	mac.Write([]byte(h.Get("webhook-id") + "." + h.Get("webhook-timestamp") + "." + string(body)))
	want := "v1," + base64.StdEncoding.EncodeToString(mac.Sum(nil))
	sent, err := strconv.ParseInt(h.Get("webhook-timestamp"), 10, 64)
	return err == nil && time.Since(time.Unix(sent, 0)).Abs() <= 5*time.Minute &&
		hmac.Equal([]byte(h.Get("webhook-signature")), []byte(want))
}

// verifyCoffer checks Coffer-Signature.
func verifyCoffer(secret string, h http.Header, body []byte) bool {
	mac := hmac.New(sha256.New, []byte(secret))
	mac.Write(body)
	return hmac.Equal([]byte(h.Get("Coffer-Signature")), []byte("sha256="+hex.EncodeToString(mac.Sum(nil))))
}

func TestTheManualShowsTheTestedVerification(t *testing.T) {
	page, err := os.ReadFile("../../docs/build/webhooks.md")
	if err != nil {
		t.Fatal(err)
	}
	source, err := os.ReadFile("verify_test.go")
	if err != nil {
		t.Fatal(err)
	}
	_, code, _ := strings.Cut(string(page), "```go\n")
	if code, _, _ = strings.Cut(code, "```"); code == "" || !strings.Contains(string(source), code) {
		t.Error("the Go code in docs/build/webhooks.md differs from the functions in this file")
	}
}

func TestBothSignaturesVerify(t *testing.T) {
	c := apitest.NewWithKeys(t)
	encoded := "whsec_" + base64.StdEncoding.EncodeToString([]byte(secret))
	for _, text := range []string{secret, encoded, "whsec_ is not followed by base64", "whsec_dG9vIHNob3J0"} {
		receiver := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			body, _ := io.ReadAll(r.Body)
			for i, verify := range []func(string, http.Header, []byte) bool{verifyStandard, verifyCoffer} {
				if !verify(text, r.Header, body) || verify(text, r.Header, append(body, ' ')) || verify(text+"x", r.Header, body) {
					t.Errorf("secret %q: signature %d does not match exactly this body and secret", text, i)
				}
			}
			if id := r.Header.Get("webhook-id"); id != "17" {
				t.Errorf("webhook-id is %q, want the alert's ID", id)
			}
		}))
		file := secretFile(t, 0o600)
		if err := os.WriteFile(file, []byte(text+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		e, _ := engine(t, c, Rule{Kind: DepositCredited, Account: "*", URL: receiver.URL, Secret: file})
		if err := e.send(t.Context(), e.rules[0], Alert{ID: "17"}, func() {}); err != nil {
			t.Error(err)
		}
		receiver.Close()
	}
}
