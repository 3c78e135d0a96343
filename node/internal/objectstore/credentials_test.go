package objectstore

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const (
	testKeyID  = "QZ7KW4XJ9PLM2VBN"
	testSecret = "h8Tq/Zr4+Wm1xYv6Kd0s="
	testToken  = "Fw9Gz3Jc5Np7Ru2L"
	testLogin  = "aws_access_key_id = " + testKeyID + "\naws_secret_access_key = " + testSecret + "\n"
)

func credentialsFile(t *testing.T, text string) string {
	path := filepath.Join(t.TempDir(), "credentials")
	check(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

func wantNoSecret(t *testing.T, err error) {
	t.Helper()
	for ; err != nil; err = errors.Unwrap(err) {
		for _, secret := range []string{testKeyID, testSecret, testToken} {
			if strings.Contains(err.Error(), secret[:8]) {
				t.Errorf("the error reveals a credential: %v", err)
			}
		}
	}
}

func TestCredentialsAsPeopleTypeThem(t *testing.T) {
	for _, text := range []string{
		"[default]\n" + testLogin + "region=eu\routput = json",
		"\ufeff; comment\r\n" + strings.ReplaceAll(testLogin, "\n", " \r\n\t") + "Region: eu # comment",
		"export AWS_ACCESS_KEY_ID='" + testKeyID + "'\nAWS_SECRET_ACCESS_KEY=\"" + testSecret + "\"\nAWS_DEFAULT_REGION=eu\n",
	} {
		if l, err := parseLogin([]byte(text)); err != nil || l != (login{keyID: testKeyID, secretKey: testSecret, region: "eu"}) {
			t.Errorf("%q was misread: %v", text, err)
		}
	}
	for text, want := range map[string]string{
		testKeyID + ":" + testSecret:                     "must set both",
		testKeyID + "," + testSecret:                     "line 1",
		"aws_secret_access_key = \"" + testSecret:        "a quote",
		testLogin + "[other]\naws_access_key_id = other": "only one profile",
	} {
		_, err := parseLogin([]byte(text))
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
		wantNoSecret(t, err)
	}
}

func TestCredentialsFileMustBePrivate(t *testing.T) {
	path := credentialsFile(t, testLogin)
	check(t, os.Chmod(path, 0o640))
	for _, path := range []string{path, path + ".missing"} {
		if _, err := Open("http://127.0.0.1/bucket", path); err == nil || errors.Is(err, fs.ErrNotExist) {
			t.Errorf("%s: got %v", path, err)
		}
	}
}
