package wire

import (
	"math/big"
)

// AppendLEB appends a number in LEB128.
func AppendLEB(b []byte, n uint64) []byte { return AppendNat(b, new(big.Int).SetUint64(n)) }

// AppendNat appends a natural number in LEB128.
func AppendNat(b []byte, n *big.Int) []byte {
	n = new(big.Int).Set(n)
	for {
		low := byte(new(big.Int).And(n, big.NewInt(0x7f)).Uint64())
		if n.Rsh(n, 7).Sign() == 0 {
			return append(b, low)
		}
		b = append(b, low|0x80)
	}
}

// appendSLEB appends an integer in signed LEB128.
func appendSLEB(b []byte, n *big.Int) []byte {
	n = new(big.Int).Set(n)
	for {
		low := byte(new(big.Int).And(n, big.NewInt(0x7f)).Uint64()) // And uses two's complement.
		n.Rsh(n, 7)
		if n.Sign() == 0 && low&0x40 == 0 || n.IsInt64() && n.Int64() == -1 && low&0x40 != 0 {
			return append(b, low)
		}
		b = append(b, low|0x80)
	}
}

// maxLEB is the maximum length of a number in bytes. Token amounts have at most 256 bits.
const maxLEB = 40

// leb decodes a signed or unsigned LEB128 number and returns the remaining bytes.
func leb(b []byte, signed bool) (*big.Int, []byte, bool) {
	n := new(big.Int)
	for i := 0; i < len(b) && i < maxLEB; i++ {
		n.Or(n, new(big.Int).Lsh(big.NewInt(int64(b[i]&0x7f)), uint(7*i)))
		if b[i]&0x80 != 0 {
			continue
		}
		if signed && b[i]&0x40 != 0 {
			n.Sub(n, new(big.Int).Lsh(big.NewInt(1), uint(7*(i+1))))
		}
		return n, b[i+1:], true
	}
	return nil, nil, false
}

// ParseLEB decodes bytes that consist of exactly one unsigned LEB128 number.
func ParseLEB(b []byte) (uint64, bool) {
	n, rest, ok := leb(b, false)
	if !ok || len(rest) > 0 || !n.IsUint64() {
		return 0, false
	}
	return n.Uint64(), true
}
