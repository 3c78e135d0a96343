// Package admission limits the server resources that one HTTP caller can use: connections,
// concurrent calls and processor time. A caller is an IPv4 address or an IPv6 /64 network.
//
// A [Gate] counts every call. Each route has a [Class], which limits its concurrent calls for
// each caller and in total.
//
// To share processor time, each caller has one turn, which a call must hold while it computes.
// The time for which the turn is held is charged to the caller. A caller that has used up its
// share is delayed rather than rejected. A call releases the turn while it writes and while it
// is [Idle], and a long loop must call [Yield].
//
// Callers on the server's own machine need no turn and have no per-caller limit on calls. Only
// the total of each class applies to their calls.
package admission
