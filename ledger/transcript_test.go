package ledger

func transcribing() bool { return false }
