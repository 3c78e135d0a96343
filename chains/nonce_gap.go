package chains

// ErrNonceGap reports that a chain node without a memory pool lacks an earlier transaction of the same sender. It is
// also an ErrTransport, because the remedy is the same: send the transaction again later.
var ErrNonceGap error = nonceGap{}

type nonceGap struct{}

func (nonceGap) Error() string { return "an earlier transaction of the sender has not been mined yet" }

func (nonceGap) Unwrap() error { return ErrTransport }
