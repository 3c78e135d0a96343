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
	codeMaxBytes      = 1024 // three times what the ledger's limits allow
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

// decodeMemberCode decodes the code at the start of the text after codePrefix. chars is its length, or 0 if the
// checksum does not confirm it.
func decodeMemberCode(code string) (m ledger.Member, chars int, err error) {
	const headerChars = 8 // one block of base32, which includes the length
	if len(code) < headerChars {
		return m, 0, errCodeTruncated
	}
	header, err := codeEncoding.DecodeString(code[:headerChars])
	if err != nil {
		return m, 0, errCodeMistyped
	}
	length := int(binary.BigEndian.Uint16(header))
	end := length - codeChecksumBytes
	if end < codeTextOffset || length > codeMaxBytes {
		return m, 0, errCodeMistyped
	}
	if chars = codeEncoding.EncodedLen(length); len(code) < chars {
		return m, 0, errCodeTruncated
	}
	data, err := codeEncoding.DecodeString(code[:chars])
	if err != nil || !bytes.Equal(data[end:], codeChecksum(data[:end])) {
		return m, 0, errCodeMistyped
	}
	fields := strings.Split(string(data[codeTextOffset:end]), "\n")
	if len(fields) != 3 || fields[1] == "" {
		return m, chars, errors.New("its format is unknown: check that all operators use the same release")
	}
	m = ledger.Member{ID: ledger.MemberID(data[2:]), Name: fields[0], Operator: fields[1], Addr: fields[2]}
	return m, chars, checkMemberText(m)
}

var (
	errCodeMistyped  = errors.New("the checksum does not match, so a character is mistyped or missing: copy the code again")
	errCodeTruncated = errors.New("characters are missing: copy the whole code, and put it in quotes if it spans several lines")
)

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
