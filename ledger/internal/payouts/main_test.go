package payouts_test

import (
	"testing"

	"github.com/coffer-network/coffer/internal/series"
)

func TestMain(m *testing.M) {
	series.FewerChecks()
	m.Run()
}
