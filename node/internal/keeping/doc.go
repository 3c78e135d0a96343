// Package keeping manages a running node's key shares.
//
//	Keeper    generates, reshares, activates and wipes key shares as the ledger plans them
//	Backups   writes a backup when key shares are not in one yet, and delays the wiping until then
//	Restored  knows whether the keystore came from a backup and may not sign yet
//
// The Keeper takes irreversible steps only on a state that [worker.Proven] accepts. Package keybackup
// defines the backup format and the offline tools.
package keeping
