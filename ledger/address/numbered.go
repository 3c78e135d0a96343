package address

// Derive returns the child key and the address at a path of a master key, on the network with a CAIP-2 ID.
func (c Chain) Derive(caip2, keyID string, masterPub []byte, p Path) (child Child, at string, err error) {
	by := p
	if c.account != nil {
		by = Path{Chain: c.Name, Role: c.Vaults[0]}
	}
	if c.Key == KeyBIP340 {
		child, err = DeriveTaproot(keyID, masterPub, by)
	} else {
		child, err = Derive(c.Key, keyID, masterPub, by)
	}
	if err != nil {
		return child, "", err
	}
	if c.account != nil {
		child.Path.Role, child.Path.Subaccount = p.Role, p.Subaccount
		return child, c.account(child.Pub, p.Subaccount), nil
	}
	at, err = c.Signer(caip2, child.Pub)
	return child, at, err
}
