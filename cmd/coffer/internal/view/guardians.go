package view

import (
	"fmt"
	"time"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/node/api/client"
)

// GuardianRows prints whether the guardians are watching, and when each was last seen.
func GuardianRows(p *cli.Printer, b *client.Bonds) {
	watchRows(p, "guardians", "snapshot", b.BondWatch)
	watchRows(p, "escrow guardians", "heartbeat", b.EscrowWatch)
}

func watchRows(p *cli.Printer, role, needed string, w *client.GuardianWatch) {
	if w == nil {
		return
	}
	state := "watching"
	if !w.Watching {
		state = fmt.Sprintf("NOT WATCHING: too few have a %s that is less than a day old (the quorum is %d)", needed, w.Quorum)
	}
	p.Row(role, state)
	for _, g := range w.Guardians {
		text := "never seen"
		if g.Seen != nil {
			text = "last seen " + g.Seen.Format(time.RFC3339)
		}
		if g.Snapshot != nil {
			text += ", snapshot of " + g.Snapshot.Format(time.RFC3339)
		}
		p.Row(fmt.Sprintf("  %.8s…", g.Key), text)
	}
}
