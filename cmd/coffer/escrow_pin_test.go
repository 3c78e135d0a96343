package main

import "testing"

// Earlier releases wrote pin.json only for coffer web, and no other command read it.
func TestEscrowIsShownBesideThePinOfAnotherCluster(t *testing.T) {
	c := newEscrowCLI(t)
	show := "escrow show --account " + c.accountOf(c.openLine())
	signer := useOutsideWallet(t).SignerBTC().ID().Address
	c.succeeds(show)
	c.succeeds("account open --signer " + signer + otherCluster(t))
	c.succeeds(show)
}
