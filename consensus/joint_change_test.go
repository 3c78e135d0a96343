package consensus

import "testing"

// One epoch replaces two lost members of seven, and the cluster then tolerates two more failures.
func TestMembership_ReplacesTwoLost(t *testing.T) {
	virtual(t, 7, Settings{}, func(t *testing.T, c *cluster) {
		next := epochOf(1, 2, 3, 4, 5, 6, 7, 8)
		c.next = &next
		c.start(c.members...)
		c.submit(c.leader(), "before the loss")
		c.stop(c.members[:2]...)
		c.start(c.newMember(7), c.newMember(8))
		in := c.members[2:]
		for _, tx := range []string{"admit 7", "admit 8", "open", "flip"} {
			c.submit(c.leader(in[:5]...), tx)
		}
		c.configured("2 3 4 5 6 7 8 ", in...)
		c.stop(in[:2]...)
		c.submit(c.leader(in[2:]...), "after two more failures")
		c.agree(c.leader(in[2:]...).Height(), in[2:]...)
	})
}
