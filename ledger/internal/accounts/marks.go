package accounts

import "encoding/binary"

// Mark is an account's entry in the risk index: a pair of pools and the rank of its threshold T (lending/risk.go).
type Mark struct {
	Pair uint16
	Rank uint32
}

// A row begins with the count of its marks, with the Unmarked bit set while the account awaits
// evaluation. The marks and the packed account follow.
const (
	Unmarked  = 0x80
	MarkBytes = 6
)

func AppendRow(b []byte, marks []Mark, waits bool, packed string) []byte {
	head := byte(len(marks))
	if waits {
		head |= Unmarked
	}
	b = append(b, head)
	for _, m := range marks {
		b = m.Append(b)
	}
	return append(b, packed...)
}

func (m Mark) Append(b []byte) []byte {
	return binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint16(b, m.Pair), m.Rank)
}

// MarksHead returns the part of a row before the packed account.
func MarksHead(row string) string { return row[:len(row)-len(PackedOf(row))] }

// UnmarkedHead is the head of a row without marks.
const UnmarkedHead = "\x00"

// PackedOf is the packed account of a row.
func PackedOf(row string) string { return row[1+MarkBytes*int(row[0]&^Unmarked):] }

func Waits(row string) bool { return row[0]&Unmarked != 0 }

func MarksOf(row string) []Mark {
	list := make([]Mark, row[0]&^Unmarked)
	for i := range list {
		e := row[1+MarkBytes*i:]
		list[i] = Mark{
			Pair: uint16(e[0])<<8 | uint16(e[1]),
			Rank: uint32(e[2])<<24 | uint32(e[3])<<16 | uint32(e[4])<<8 | uint32(e[5]),
		}
	}
	return list
}
