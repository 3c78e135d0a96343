// Pack writes the files of a release. Its output depends only on its input and on
// $SOURCE_DATE_EPOCH, which is the time of every file.
//
//	pack archive OUT.tar.gz PARENT FOLDER
//	pack image OUT.tar VERSION COMMIT ARCH=FOLDER...
//	go list -deps -json PROGRAM... | pack licenses
//
// It is a separate module, so that its libraries stay out of Coffer's go.mod.
package main

import (
	"errors"
	"fmt"
	"os"
	"strconv"
	"time"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "pack:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	if len(args) == 1 && args[0] == "licenses" {
		return writeLicenses(os.Stdout, os.Stdin)
	}
	seconds, err := strconv.ParseInt(os.Getenv("SOURCE_DATE_EPOCH"), 10, 64)
	if err != nil {
		return fmt.Errorf("$SOURCE_DATE_EPOCH: %w", err)
	}
	at := time.Unix(seconds, 0).UTC()
	switch {
	case len(args) == 4 && args[0] == "archive":
		return writeArchive(args[1], args[2], args[3], at)
	case len(args) > 4 && args[0] == "image":
		return writeImage(args[1], args[2], args[3], args[4:], at)
	}
	return errors.New("want archive OUT PARENT FOLDER, image OUT VERSION COMMIT ARCH=FOLDER..., or licenses")
}
