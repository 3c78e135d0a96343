// Package admission bounds what one HTTP caller can take of a server: connections,
// calls under way, and processor time.
//
// A Gate counts every call of a caller, and each route has a Class that says how many
// of its calls may be under way for one caller and in total.
//
// Processor time is shared by turns. A caller has one turn, so only one of its calls
// computes at a time, and the time for which the turn is held is charged to the caller.
// A caller that has used up its share is delayed, not refused. A call gives up the turn
// while it writes and while it is Idle; a long loop calls Yield.
//
// Users of the server's own machine have no shares and need no turns. Only the totals
// of the classes apply to them.
package admission
