package chains

// Scan says how far a follower has read a chain without a gap.
type Scan struct {
	// Height is the last block up to which nothing remains to be read or read again.
	Height uint64
	// Addresses is how many numbers of View.Watched the follower has looked for.
	Addresses uint64
}
