package queries

import (
	"strings"
	"testing"

	"github.com/coffer-network/coffer/node/api/client"
)

func TestStatusShowsConnections(t *testing.T) {
	for want, m := range map[string]client.Member{
		"active, last seen":                   {Connection: client.ConnectionConnected, Present: true},
		"connected, awaiting its attestation": {Connection: client.ConnectionConnected},
		"preparing keys":                      {Connection: client.ConnectionPreparingKeys},
		"DIFFERENT GENESIS":                   {Connection: client.ConnectionDifferentGenesis},
		"OFFLINE, unreachable":                {Connection: client.ConnectionUnreachable},
		"active, unreachable":                 {Connection: client.ConnectionUnreachable, Present: true},
	} {
		if text := statusText(t, &client.Status{Members: []client.Member{m}}); !strings.Contains(text, "member "+want) {
			t.Errorf("want %q in\n%s", want, text)
		}
	}
}
