// Package fixed provides the checked integer arithmetic that the ledger uses for amounts,
// prices and rates. It has three main types:
//
//   - [Int] is an unsigned integer below 2¹²⁸.
//   - [Wide] is an unsigned integer below 2²⁵⁶, for sums and products of Ints.
//   - [Calc] runs a series of operations and keeps the first error, so that a formula
//     can be written as it is specified and checked once at the end.
//
// No operation silently overflows, truncates or divides by zero. Each one is exact, rounds
// in the direction that its name states, or returns an error. A product divided by a third
// number is computed in one step with a 512-bit intermediate result.
//
// Package ledger decides what a number means and in which direction it is rounded (spec:
// lending §2).
package fixed
