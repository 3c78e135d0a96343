package client

// Chain returns the listed chain with a name, or the zero Chain.
func (c *Cluster) Chain(name string) Chain {
	for _, x := range c.Chains {
		if x.Name == name {
			return x
		}
	}
	return Chain{}
}
