package main

import (
	"archive/tar"
	"compress/gzip"
	"errors"
	"io"
	"io/fs"
	"os"
	"time"
)

// writeArchive packs parent/folder into a .tar.gz file.
func writeArchive(name, parent, folder string, at time.Time) error {
	out, err := os.Create(name)
	if err != nil {
		return err
	}
	z := gzip.NewWriter(out)
	return errors.Join(writeTar(z, os.DirFS(parent), folder, at), z.Close(), out.Close())
}

// writeTar packs a folder in lexical order. The files' owners and times are left out, and of their
// modes only whether they are executable.
func writeTar(w io.Writer, files fs.FS, folder string, at time.Time) error {
	t := tar.NewWriter(w)
	err := fs.WalkDir(files, folder, func(path string, e fs.DirEntry, err error) error {
		if err != nil || path == "." {
			return err
		}
		if e.IsDir() {
			return addEntry(t, tar.Header{Name: path + "/", Mode: 0o755}, nil, at)
		}
		info, err := e.Info()
		if err != nil {
			return err
		}
		content, err := fs.ReadFile(files, path)
		if err != nil {
			return err
		}
		h := tar.Header{Name: path, Mode: 0o644}
		if info.Mode()&0o100 != 0 {
			h.Mode = 0o755
		}
		return addEntry(t, h, content, at)
	})
	return errors.Join(err, t.Close())
}

// addEntry adds a file, or a directory if the name ends with a slash.
func addEntry(t *tar.Writer, h tar.Header, content []byte, at time.Time) error {
	h.Size, h.ModTime, h.Format = int64(len(content)), at, tar.FormatUSTAR
	if err := t.WriteHeader(&h); err != nil {
		return err
	}
	_, err := t.Write(content)
	return err
}
