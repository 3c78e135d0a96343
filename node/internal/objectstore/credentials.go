package objectstore

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/node/secret"
)

// login is the content of a credentials file.
type login struct{ keyID, secretKey, sessionToken, region string }

var (
	// settingLine matches an assignment in an AWS credentials file or an environment file, with
	// optional quotes and a comment.
	settingLine = regexp.MustCompile(`^(?:export\s+)?(\w+)\s*[=:]\s*(?:"(.*?)"|'(.*?)'|(.*?))(?:\s+[#;].*)?$`)
	lineEnd     = regexp.MustCompile(`\r\n?|\n`)
	validValue  = regexp.MustCompile(`^[!#-&(-~]+$`) // Printable ASCII without spaces and quotes.
)

func readLogin(path string) (login, error) {
	text, err := secret.Read(path)
	if err != nil {
		// The error is not wrapped, because fs.ErrNotExist stands for a missing object.
		return login{}, errors.New("cannot read the bucket's credentials: " + err.Error())
	}
	l, err := parseLogin(text)
	if err != nil {
		return login{}, fmt.Errorf("%s: %w", path, err)
	}
	return l, nil
}

// parseLogin reads one profile of any name, and ignores unknown settings. Its errors quote no values.
func parseLogin(text []byte) (login, error) {
	text, err := typed.File(text)
	if err != nil {
		return login{}, err
	}
	var l login
	fields := map[string]*string{
		"access_key_id": &l.keyID, "secret_access_key": &l.secretKey, "session_token": &l.sessionToken,
		"region": &l.region, "default_region": &l.region,
	}
	for i, line := range lineEnd.Split(string(text), -1) {
		if line = strings.TrimSpace(line); line == "" || strings.ContainsAny(line[:1], "#;[") {
			continue
		}
		match := settingLine.FindStringSubmatch(line)
		if match == nil {
			return login{}, fmt.Errorf("line %d must have the form NAME = VALUE, such as aws_access_key_id = KEY", i+1)
		}
		name, value := match[1], match[2]+match[3]+match[4]
		switch field := fields[strings.TrimPrefix(strings.ToLower(name), "aws_")]; {
		case field == nil || value == "":
		case !validValue.MatchString(value):
			return login{}, fmt.Errorf("line %d: the value of %s contains a space, a quote or a character that is not ASCII", i+1, name)
		case *field != "" && *field != value:
			return login{}, fmt.Errorf("line %d sets %s a second time: keep only one profile in the file", i+1, name)
		default:
			*field = value
		}
	}
	if l.keyID == "" || l.secretKey == "" {
		return login{}, errors.New("the file must set both aws_access_key_id and aws_secret_access_key")
	}
	return l, nil
}
