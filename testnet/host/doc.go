// Package host provides what the network, the demos and the benchmarks need from the local machine: child processes
// ([StartProc], [StartNode]), ports on loopback ([PickPort]), directory locks ([LockDir]), programs that are built on
// demand ([Tool], [Release]), the usage of a process ([UsageOf]), and the display of long-running work ([Progress]).
package host
