//go:build !linux || nonlinux

package chaos

import "github.com/coffer-network/coffer/testnet"

// chaosPlace does nothing outside Linux, where the nodes stay on loopback.
type chaosPlace struct{ testnet.Placement }

func newChaosPlace(_ string, _ int, missing map[string]string) *chaosPlace {
	missing[faultPartition], missing[faultDiskFull] = "needs network namespaces, which only Linux has", "needs a tmpfs, which only Linux has"
	missing[faultBadLink] = missing[faultPartition]
	return &chaosPlace{}
}

func (*chaosPlace) cut(int, bool) error       { return nil }
func (*chaosPlace) degrade(int, func()) error { return nil }
func (*chaosPlace) fill() error               { return nil }
func (*chaosPlace) unfill() error             { return nil }
func (*chaosPlace) remove() []string          { return nil }
