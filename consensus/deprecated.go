package consensus

import "errors"

// ErrPromiseBroken stopped a node of release 0.1.0 whose log contradicted a head that it had promised.
//
// Deprecated: No function returns this error any more. Such a node keeps running, and approves
// nothing until the other members have certified a later head.
var ErrPromiseBroken = errors.New("own log contradicts own promise")
