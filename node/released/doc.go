// Package released keeps what programs rely on: for each release the routes and
// fields of the HTTP API, the commands and flags of the binary, the exported Go
// names of the client, the exported names of the TypeScript SDK, and the keys of files
// that people write.
//
// It promises that a test names whatever a release had and today's program lacks
// or has otherwise. What is new passes.
//
// It leaves to each room to say what it has: the tests called TestReleased do.
// Nothing but tests imports it.
//
// Before a release is tagged, write its own record:
//
//	go test ./node ./node/api ./node/api/client ./node/released ./cmd/coffer -run TestReleased -record=RELEASE
//
// A record is never changed. What has to differ because the old answer was wrong
// stands in corrected.txt with its reason.
//
// # Why not oasdiff for the OpenAPI documents
//
// It raises the versions of twenty modules, among them those that nodes use for
// cryptography and for reading their configuration. Half of what is recorded stands
// in no such document anyway.
package released
