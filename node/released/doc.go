// Package released checks that programs written against an earlier release keep working. For each
// release, it keeps a record of the HTTP API's routes and fields, the binary's commands and flags,
// the exported names of every importable Go package and of the TypeScript SDK, and the keys of
// the configuration files.
//
// Each package with such an interface has a test named TestReleased that compares the current
// interface with the records. The test reports everything that was removed or changed, and it
// allows additions. A new Go name outside the packages for clients needs its reason in additions.txt,
// because the next release would promise it forever. Only tests import this package.
//
// Before you tag a release, write its record:
//
//	go test ./node ./node/api ./node/api/client ./node/released ./cmd/coffer -run TestReleased -record=RELEASE
//
// Never change an existing record. If something must change because the old behavior was wrong,
// list it with the reason in corrected.txt. Where two releases already contradict each other, the
// later one wins, and superseded.txt lists what the earlier one loses.
//
// The package does not use oasdiff to compare OpenAPI documents. That dependency would upgrade
// twenty modules, including those that nodes use for cryptography and configuration, and half of
// what is recorded is not in an OpenAPI document anyway.
package released
