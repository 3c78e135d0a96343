package view

import (
	"fmt"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api/client"
)

// WeakCoverLimit explains why a cluster with enough bonds and a sufficient limit is still not insured.
var WeakCoverLimit = fmt.Sprintf("not insured, because the cover limit is effective only from protocol version %d on", ledger.CoverLimit.Since())

// TheftCoverText says whether a running cluster's deposits are insured against theft.
func TheftCoverText(b *client.Bonds) string {
	cover := cli.Bps(b.TheftCoverBps)
	text := "not insured, because the cluster does not limit supply to what the bonds cover (now " + cover + ")"
	switch {
	case b.Insured:
		text = "external bonds cover " + cover + " of deposits"
	case b.TheftCoverBps < ledger.FullCoverBps:
		text = "not insured, because external bonds cover only " + cover + " of deposits"
	case b.CoverLimitBps >= ledger.FullCoverBps:
		text = WeakCoverLimit
	}
	if b.CoverRoom != nil {
		text += "; room for " + cli.USD(*b.CoverRoom) + " of new supply"
	}
	return text
}
