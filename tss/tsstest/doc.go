// Package tsstest provides key shares for the tests of other packages, without the half minute that
// a key generation takes. It creates all shares in one place, from pre-parameters that are
// published in this repository, so the keys are not secret. It panics outside of tests.
package tsstest
