// Package guardian implements the guardians, who watch for theft and pay depositors from the
// operators' external bonds (docs/guardians.md).
//
// Members who can steal the funds in custody can also rewrite the ledger. A guardian therefore
// keeps its own copy: the latest state snapshot ("books" in the code) that more members approved
// than are needed to sign. It compares the snapshot with its own Bitcoin node, and records a spend
// that the snapshot did not plan as evidence of theft.
//
// After a theft, depositors submit signed claims to a guardian. An Order is the transaction that
// pays them from the bonds, which the cluster's key shares cannot spend. Each guardian recomputes
// the payments from its own snapshot before it signs.
//
// The package asks the cluster's nodes only for snapshots, and verifies their approvals. This does
// not yet protect against colluding operators, who can forge a snapshot (docs/security.md).
package guardian
