package chains

import "fmt"

// NetworkError is an ErrEndpoint that reports a chain node on a different network than the cluster's. Is and
// Want describe the two networks to the operator.
type NetworkError struct{ Is, Want string }

func (e *NetworkError) Error() string {
	return fmt.Sprintf("the chain node is on %s, but the genesis requires %s", e.Is, e.Want)
}

func (e *NetworkError) Unwrap() error { return ErrEndpoint }
