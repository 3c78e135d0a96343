package tsstest

// TestWorkFactor is a scrypt work factor that is low enough for tests.
//
// Deprecated: Set keystore.Options.Drawn.
const TestWorkFactor = 4
