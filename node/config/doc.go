// Package config reads, checks, redacts and reloads node.toml, which docs/reference/config.md describes.
//
// [Load] reads the file, and [Init] writes a commented one. [Config.Validate] checks it against the
// genesis, [Config.Check] adds warnings, and [Config.Reach] and [Config.Diagnose] contact the endpoints.
// No error contains a value of the file that could be a secret. A running node holds a [Live]
// configuration, which follows reloads and the chains and assets that votes list.
//
// Package node exports [Config] and the types of its fields, so their exported methods are public
// interfaces. Operations that only the node needs are therefore functions.
package config
