package custody

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/coffer-network/coffer/ledger/internal/core"
)

func RecentKey(chain string, height uint64, id string) string {
	return fmt.Sprintf("%s/%016d/%s", chain, height, id)
}

// RecentInflow is a deposit that was counted from a block that may still leave
// its chain.
type RecentInflow struct {
	ID     string
	Height uint64
	Block  string
}

// RecentInflows returns a chain's deposits that can still be reversed, by height.
func (s *State) RecentInflows(chain string) []RecentInflow {
	var out []RecentInflow
	for key, block := range s.Recent.All() {
		name, height, id := SplitRecent(key)
		if name == chain {
			out = append(out, RecentInflow{ID: id, Height: height, Block: block})
		}
	}
	return out
}

// RecentBlock returns the hash of the block from which a deposit was counted, or "" if it can no longer be reversed.
func (s *State) RecentBlock(chain string, height uint64, id string) string {
	return s.Recent.At(RecentKey(chain, height, id))
}

func SplitRecent(key string) (chain string, height uint64, id string) {
	chain, rest, _ := strings.Cut(key, "/")
	digits, id, _ := strings.Cut(rest, "/")
	height, _ = strconv.ParseUint(digits, 10, 64)
	return chain, height, id
}

// ForgetRecent drops the deposits that are more than ReversalWindow blocks deep.
func (s *State) ForgetRecent() {
	for _, key := range s.Recent.Keys() {
		chain, height, _ := SplitRecent(key)
		if height+core.ReversalWindow < s.Tips.At(chain).Height {
			s.Recent.Delete(key)
		}
	}
}
