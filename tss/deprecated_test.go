//go:build unix

package tss_test

import (
	"testing"

	"github.com/coffer-network/coffer/tss"
	"github.com/coffer-network/coffer/tss/tsstest"
)

func TestDeprecatedBench(t *testing.T) {
	r, err := tss.Bench(t.Context(), 2, 2, 1, tsstest.PreParams(2)) //nolint:staticcheck // It is deprecated.
	if err != nil || len(r.CPU) != 1 || r.CPURatio <= 0 || r.Bytes == 0 {
		t.Errorf("result %+v, error %v", r, err)
	}
}
