// Package objectstore stores named objects in a directory or in an S3-compatible bucket.
package objectstore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"regexp"
)

// Store is a flat set of objects, and is safe for concurrent use. A name consists of letters, digits,
// dots, hyphens and underscores, and does not begin with a dot.
//
// Every call returns when its context ends. A Put or Delete that has failed may still take effect,
// even after it has returned. A missing directory or bucket is never reported as fs.ErrNotExist.
type Store interface {
	// Put atomically and durably creates or replaces an object with the next size bytes of r.
	Put(ctx context.Context, name string, r io.Reader, size int64) error
	// Get opens an object, or returns fs.ErrNotExist. The context also applies to reading it.
	Get(ctx context.Context, name string) (io.ReadCloser, error)
	// List passes every name to visit, in any order, and ends at the first error. It holds only a part
	// of the listing in memory. A name may be repeated, and visit may delete the objects that it gets.
	List(ctx context.Context, visit func(name string) error) error
	// Delete removes an object, and succeeds if there is none.
	Delete(ctx context.Context, name string) error
	// Versioned reports whether a response has shown that the store keeps deleted objects.
	Versioned() bool
}

// Open returns the store at an absolute directory or at https://HOST/BUCKET/PREFIX. It reads the
// credentials of a bucket, but neither accesses nor creates the location.
func Open(location, credentialsFile string) (Store, error) {
	if err := Validate(location, credentialsFile); err != nil {
		return nil, err
	}
	if filepath.IsAbs(location) {
		return &directory{path: location, calls: make(chan struct{}, maxCalls)}, nil
	}
	return openBucket(location, credentialsFile)
}

// Validate checks the arguments of Open without any I/O. Its errors do not quote the location,
// which may contain credentials by mistake.
func Validate(location, credentialsFile string) error {
	if filepath.IsAbs(location) {
		if credentialsFile != "" {
			return errors.New("a credentials file applies only to a bucket, but the location is a directory")
		}
		return nil
	}
	if _, err := parseAddress(location); err != nil {
		return err
	}
	if credentialsFile == "" {
		return errors.New("a bucket requires a credentials file with aws_access_key_id and aws_secret_access_key")
	}
	return nil
}

// validName matches the names that mean the same in every file system and bucket.
var validName = regexp.MustCompile(`^[\w-][\w.-]{0,199}$`)

func checkPut(name string, size int64) error {
	if size < 0 {
		return fmt.Errorf("the size of %q is negative", name)
	}
	return checkName(name)
}

func checkName(name string) error {
	if !validName.MatchString(name) {
		return fmt.Errorf("%q is not a valid object name", name)
	}
	return nil
}
