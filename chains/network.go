package chains

import "fmt"

// NetworkError is an ErrEndpoint: the node is of another network than the cluster. Both
// are in words, for the operator.
type NetworkError struct{ Is, Want string }

func (e *NetworkError) Error() string {
	return fmt.Sprintf("the chain node is on %s, but the genesis requires %s", e.Is, e.Want)
}

func (e *NetworkError) Unwrap() error { return ErrEndpoint }
