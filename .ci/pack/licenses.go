package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

var (
	licenseFile = regexp.MustCompile(`(?i)^(licen[cs]e|copying)([-._].*)?$`)
	noticeFile  = regexp.MustCompile(`(?i)^(notice|patents|third-party-notices)(\.(txt|md))?$`)
)

// withoutLicenseFile holds notes on the module versions that contain no license file. Any other such
// module fails the release.
var withoutLicenseFile = map[string]string{
	"github.com/gagliardetto/treeout v0.1.4": "This module states no license. github.com/gagliardetto/solana-go, by the same author, imports it.",
	"github.com/holiman/bloomfilter/v2 v2.0.3": "This module has no license file. Its source files state the MIT license, with\n" +
		"Copyright © 2014, 2015, 2018 Barry Allard and Copyright © 2020 Martin Holst Swende.",
	"github.com/otiai10/primes v0.0.0-20210501021515-f1b2be525a11": "This version has no license file. Another revision of its repository (435ba7bb1752) states the\n" +
		"MIT license, with Copyright (c) 2014 otiai10 (Hiromu OCHIAI).",
}

// listedPackage is the part of the output of go list -json that is needed here.
type listedPackage struct {
	Dir, Root string
	Standard  bool
	Module    *listedModule
}

type listedModule struct {
	Path, Version, Dir string
	Main               bool
	Replace            *listedModule
}

// writeLicenses lists the modules of the given packages, followed by their licenses and notices. It
// includes the files in every directory from a package up to its module's root, because modules
// keep the license of borrowed code next to that code.
func writeLicenses(w io.Writer, packages io.Reader) error {
	texts := map[string]map[string][]byte{} // by module, and then by path in the module
	for list := json.NewDecoder(packages); list.More(); {
		var p listedPackage
		if err := list.Decode(&p); err != nil {
			return err
		}
		name, root, dir := "The Go standard library", p.Root, p.Root
		if m := p.Module; !p.Standard {
			if m.Main {
				continue
			}
			if m.Replace != nil {
				m = m.Replace
			}
			name, root, dir = m.Path+" "+m.Version, m.Dir, p.Dir
		}
		if texts[name] == nil {
			texts[name] = map[string][]byte{}
		}
		if err := collect(texts[name], root, dir); err != nil {
			return err
		}
	}
	if len(texts) == 0 {
		return errors.New("no packages were listed")
	}

	names := slices.Sorted(maps.Keys(texts))
	var out bytes.Buffer
	var missing error
	fmt.Fprintf(&out, "This release contains the following third-party software. The licenses follow the list.\n\n%s\n", strings.Join(names, "\n"))
	for _, name := range names {
		paths := slices.Sorted(maps.Keys(texts[name]))
		if !slices.ContainsFunc(paths, func(path string) bool { return licenseFile.MatchString(path) && filepath.Dir(path) == "." }) {
			note, known := withoutLicenseFile[name]
			if !known {
				missing = errors.Join(missing, fmt.Errorf("%s has no license file: replace the module, or record its terms in .ci/pack/licenses.go", name))
			}
			fmt.Fprintf(&out, "\n======== %s\n\n%s\n", name, note)
		}
		for _, path := range paths {
			fmt.Fprintf(&out, "\n======== %s: %s\n\n%s\n", name, path, bytes.TrimRight(texts[name][path], "\n"))
		}
	}
	if missing != nil {
		return missing
	}
	_, err := out.WriteTo(w)
	return err
}

// collect reads the licenses and notices in dir and in its parents up to root.
func collect(texts map[string][]byte, root, dir string) error {
	for ; len(dir) >= len(root); dir = filepath.Dir(dir) {
		entries, err := os.ReadDir(dir)
		if err != nil {
			return err
		}
		for _, e := range entries {
			name := e.Name()
			if e.IsDir() || strings.HasSuffix(name, ".go") || !licenseFile.MatchString(name) && !noticeFile.MatchString(name) {
				continue
			}
			path := filepath.Join(dir, name)
			if texts[path[len(root)+1:]], err = os.ReadFile(path); err != nil {
				return err
			}
		}
	}
	return nil
}
