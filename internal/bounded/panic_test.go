package bounded

import (
	"errors"
	"strings"
	"testing"
)

func firstByte(b []byte) (_ byte, err error) {
	defer Contain(&err)
	return b[0], nil
}

func TestContainNamesThePlaceOfAPanic(t *testing.T) {
	if _, err := firstByte(nil); !errors.Is(err, ErrPanic) || !strings.Contains(err.Error(), "index out of range [0] with length 0 (at bounded.firstByte:") {
		t.Error(err)
	}
	if b, err := firstByte([]byte{7}); b != 7 || err != nil {
		t.Error(b, err)
	}
}
