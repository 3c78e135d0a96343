package operation

import (
	"bytes"
	"crypto/sha256"
	"encoding/base32"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/p2p"
)

// A member code is the public description of a node that operators send to each other. It is codePrefix
// followed by these fields in base32:
//
//	length    of all four fields, in two bytes, which distinguishes a truncated code from a mistyped one
//	ID        the member ID
//	text      the name, the operator and the multiaddr, separated by newlines; only the operator is required
//	checksum  the beginning of the SHA-256 of the other fields
//
// The checksum detects accidents. It does not authenticate the sender.
const (
	codePrefix        = "coffer1" // The digit is not in the alphabet, so the prefix cannot occur inside a code.
	codeAlphabet      = "abcdefghijklmnopqrstuvwxyz234567"
	codeTextOffset    = 2 + len(ledger.MemberID{})
	codeChecksumBytes = 5
)

var codeEncoding = base32.NewEncoding(codeAlphabet).WithPadding(base32.NoPadding)

func encodeMemberCode(m ledger.Member) string {
	text := m.Name + "\n" + m.Operator + "\n" + m.Addr
	length := binary.BigEndian.AppendUint16(nil, uint16(codeTextOffset+len(text)+codeChecksumBytes))
	body := slices.Concat(length, m.ID[:], []byte(text))
	return codePrefix + codeEncoding.EncodeToString(append(body, codeChecksum(body)...))
}

func codeChecksum(body []byte) []byte {
	sum := sha256.Sum256(body)
	return sum[:codeChecksumBytes]
}

// parseMemberCodes reads one or more codes as people paste them. It ignores case, spaces, line breaks and
// punctuation, including the quotation marks of email. Errors never repeat the text, which could be a secret.
func parseMemberCodes(words ...string) (members []ledger.Member, err error) {
	text := strings.Map(func(r rune) rune {
		if unicode.IsLetter(r) || unicode.IsDigit(r) {
			return unicode.ToLower(r)
		}
		return -1
	}, strings.Join(words, ""))
	text, ok := strings.CutPrefix(text, codePrefix)
	if !ok {
		return nil, fmt.Errorf(`expected a member code, which begins with %s: "coffer node code" prints it on the member's machine`, codePrefix)
	}
	for i, code := range strings.Split(text, codePrefix) {
		m, err := decodeMemberCode(code)
		if err != nil {
			return nil, fmt.Errorf("member code %d: %w", i+1, err)
		}
		if first := slices.IndexFunc(members, func(other ledger.Member) bool { return other.ID == m.ID }); first >= 0 {
			return nil, fmt.Errorf("member codes %d and %d describe the same node, operated by %q: pass each member once", first+1, i+1, m.Operator)
		}
		members = append(members, m)
	}
	return members, nil
}

// decodeMemberCode decodes the text after codePrefix.
func decodeMemberCode(code string) (m ledger.Member, err error) {
	const headerChars = 8 // one block of base32, which includes the length
	mistyped := errors.New("the checksum does not match, so a character is mistyped: copy the code again")
	truncated := errors.New("characters are missing: copy the whole code, and put it in quotes if it spans several lines")
	if len(code) < headerChars {
		return m, truncated
	}
	header, err := codeEncoding.DecodeString(code[:headerChars])
	if err != nil {
		return m, mistyped
	}
	length := int(binary.BigEndian.Uint16(header))
	chars := codeEncoding.EncodedLen(length)
	if len(code) < chars {
		return m, truncated
	}
	data, err := codeEncoding.DecodeString(code[:chars])
	end := length - codeChecksumBytes
	if err != nil || end < codeTextOffset || !bytes.Equal(data[end:], codeChecksum(data[:end])) {
		return m, mistyped
	}
	if len(code) > chars {
		return m, fmt.Errorf("it is followed by text that is not a member code, because it does not begin with %s", codePrefix)
	}
	fields := strings.Split(string(data[codeTextOffset:end]), "\n")
	if len(fields) != 3 || fields[1] == "" {
		return m, errors.New("its format is unknown: check that all operators use the same release")
	}
	m = ledger.Member{ID: ledger.MemberID(data[2:]), Name: fields[0], Operator: fields[1], Addr: fields[2]}
	return m, checkMemberText(m)
}

// checkMemberText applies the ledger's length limits, and rejects text that could control a terminal.
func checkMemberText(m ledger.Member) error {
	for _, field := range []struct {
		name, text string
		maxBytes   int
	}{{"name", m.Name, 32}, {"operator", m.Operator, 128}, {"address", m.Addr, 128}} {
		if len(field.text) > field.maxBytes || !utf8.ValidString(field.text) || strings.ContainsFunc(field.text, unicode.IsControl) {
			return fmt.Errorf("the %s must be one line of up to %d bytes", field.name, field.maxBytes)
		}
	}
	if p2p.CheckAddr(m.Addr) != nil {
		return errors.New("the address is invalid")
	}
	return nil
}
