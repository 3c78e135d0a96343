// Package keybackup implements the backup of a member's identity and key shares: the file format,
// its verification, the restore and the recovery drill. None of it needs a running node. Package
// node decides when to write a backup, and records which key shares are in one.
package keybackup
