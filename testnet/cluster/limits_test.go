package cluster

// withstandsAGreedyClient checks that one client is answered, and its payouts are signed, while another exhausts its limits.
func (c *change) withstandsAGreedyClient() {
	c.t.Helper()
	bench := command(c.ctx, "bench", "limits", "--dir", c.dir, "--duration", "5s")
	if err := bench.Run(); err != nil {
		c.t.Fatalf("coffer bench limits: %v\n%s%s", err, bench.err.String(), logs(c.dir))
	}
	c.step("one client is served beside a greedy one\n" + bench.out.String())
}
