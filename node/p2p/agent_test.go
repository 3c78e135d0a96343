package p2p

import "testing"

// A peer's agent string is forgotten when its connection closes.
func TestAgentOfAConnection(t *testing.T) {
	a := newTestHost(t, "agent a", silenceReset)
	start := func(agent string) *Host {
		b, err := newHost(Config{Key: testKey("agent b"), AliveAfter: patience, Agent: agent}, silenceReset)
		if err != nil {
			t.Fatal(err)
		}
		introduce(t, a, b)
		await(t, "the agent is heard", func() bool { said, ok := a.Agent(b.ID()); return ok && said == agent })
		return b
	}
	b := start("coffer/0.2.0 rules/2")
	if said, ok := b.Agent(a.ID()); ok && said != "coffer" {
		t.Errorf("by default a node says %q", said)
	}
	if err := b.Close(); err != nil {
		t.Fatal(err)
	}
	await(t, "nothing is known of who is gone", func() bool { _, ok := a.Agent(b.ID()); return !ok })
	if err := start("coffer").Close(); err != nil { // the same node with an older program
		t.Fatal(err)
	}
}
