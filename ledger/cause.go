package ledger

import (
	"strings"

	"github.com/coffer-network/coffer/ledger/internal/core"
)

func (s *State) cause(word string, about ...string) string {
	if s.Version == 1 {
		return core.Sentence1(word, about)
	}
	return strings.Join(append([]string{word}, about...), " ")
}
