// Package guardian implements the guardians, who watch for theft and pay depositors from the operators'
// external bonds (docs/operate/guardians.md).
//
// Members who can steal the funds in custody can also rewrite the ledger. A guardian therefore computes its
// own copy by replaying the cluster's log, and compares it with its own chain nodes and prices. One round of
// this is a look (see [Guardian.Look]). The newest state that passes these checks is the guardian's snapshot
// ("books" in the code). A loss that the log does not explain is recorded as evidence of theft.
//
// After a theft, depositors submit signed claims to a guardian. An Order is the transaction that pays them
// from the bonds, which the cluster's key shares cannot spend. Each guardian recomputes the payments from its
// own snapshot before it signs. Package compensation holds that calculation.
//
// An escrow guardian runs the same looks with a key that is online, and also co-signs the collections of escrow
// loans (see [Guardian.EnableCosigning]). Package cosign holds that decision.
package guardian
