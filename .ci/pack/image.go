package main

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/types"
	"golang.org/x/crypto/x509roots/fallback/bundle"
)

const (
	user    = 65532 // the customary ID of the unprivileged user in minimal images
	dataDir = "/var/lib/coffer"
)

// writeImage writes an OCI image layout as a tar file. Each build has the form ARCH=FOLDER, where
// the folder holds the contents of that architecture's release archive.
func writeImage(name, version, commit string, builds []string, at time.Time) error {
	index := mutate.IndexMediaType(empty.Index, types.OCIImageIndex)
	// Docker's classic image store reads manifest.json instead of the index, and has one
	// architecture for each tag. The first build gets the plain tag there.
	var classic tarball.Manifest
	for i, build := range builds {
		arch, folder, _ := strings.Cut(build, "=")
		image, err := newImage(arch, folder, version, commit, at)
		if err != nil {
			return fmt.Errorf("image for %s: %w", arch, err)
		}
		index = mutate.AppendManifests(index, mutate.IndexAddendum{
			Add: image, Descriptor: v1.Descriptor{Platform: &v1.Platform{OS: "linux", Architecture: arch}},
		})
		manifest, err := image.Manifest()
		if err != nil {
			return err
		}
		tag := "coffer:" + version
		if i > 0 {
			tag += "-" + arch
		}
		classic = append(classic, tarball.Descriptor{
			Config: blobPath(manifest.Config), Layers: []string{blobPath(manifest.Layers[0])}, RepoTags: []string{tag},
		})
	}

	dir, err := os.MkdirTemp("", "coffer-image-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	files, err := layout.Write(dir, empty.Index)
	if err != nil {
		return err
	}
	err = files.AppendIndex(index, layout.WithAnnotations(map[string]string{
		"io.containerd.image.name":          "docker.io/library/coffer:" + version, // how tools spell coffer:VERSION
		"org.opencontainers.image.ref.name": version,
	}))
	if err != nil {
		return err
	}
	manifest, err := json.Marshal(classic)
	if err != nil {
		return err
	}
	if err := files.WriteFile("manifest.json", manifest, 0o644); err != nil {
		return err
	}
	out, err := os.Create(name)
	if err != nil {
		return err
	}
	return errors.Join(writeTar(out, os.DirFS(dir), ".", at), out.Close())
}

func blobPath(d v1.Descriptor) string { return "blobs/" + d.Digest.Algorithm + "/" + d.Digest.Hex }

func newImage(arch, folder, version, commit string, at time.Time) (v1.Image, error) {
	packed, err := rootFilesystem(folder, at)
	if err != nil {
		return nil, err
	}
	open := func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(packed)), nil }
	layer, err := tarball.LayerFromOpener(open, tarball.WithMediaType(types.OCILayer))
	if err != nil {
		return nil, err
	}
	base := mutate.ConfigMediaType(mutate.MediaType(empty.Image, types.OCIManifestSchema1), types.OCIConfigJSON)
	base, err = mutate.ConfigFile(base, &v1.ConfigFile{
		OS: "linux", Architecture: arch, Created: v1.Time{Time: at}, RootFS: v1.RootFS{Type: "layers"},
		Config: v1.Config{
			Entrypoint: []string{"/usr/bin/coffer"},
			User:       fmt.Sprintf("%d:%d", user, user),
			Env:        []string{"PATH=/usr/bin", "HOME=" + dataDir},
			WorkingDir: dataDir,
			Volumes:    map[string]struct{}{dataDir: {}},
			Labels: map[string]string{
				"org.opencontainers.image.title":    "coffer",
				"org.opencontainers.image.source":   "https://github.com/coffer-network/coffer",
				"org.opencontainers.image.version":  version,
				"org.opencontainers.image.revision": commit,
			},
		},
	})
	if err != nil {
		return nil, err
	}
	return mutate.Append(base, mutate.Addendum{Layer: layer, History: v1.History{Created: v1.Time{Time: at}, CreatedBy: ".ci/release"}})
}

// rootFilesystem returns the image's only layer as a .tar.gz file.
func rootFilesystem(folder string, at time.Time) ([]byte, error) {
	var packed bytes.Buffer
	var err error
	z := gzip.NewWriter(&packed)
	t := tar.NewWriter(z)
	add := func(name string, mode int64, owner int, content []byte) {
		err = errors.Join(err, addEntry(t, tar.Header{Name: name, Mode: mode, Uid: owner, Gid: owner}, content, at))
	}
	read := func(name string) []byte {
		content, readErr := os.ReadFile(filepath.Join(folder, name))
		err = errors.Join(err, readErr)
		return content
	}
	for _, dir := range strings.Fields("etc etc/ssl etc/ssl/certs usr usr/bin usr/share usr/share/doc usr/share/doc/coffer var var/lib") {
		add(dir+"/", 0o755, 0, nil)
	}
	add("tmp/", 0o1777, 0, nil)
	add(dataDir[1:]+"/", 0o700, user, nil)
	add("etc/passwd", 0o644, 0, fmt.Appendf(nil, "coffer:x:%d:%d::%s:/sbin/nologin\n", user, user, dataDir))
	add("etc/group", 0o644, 0, fmt.Appendf(nil, "coffer:x:%d:\n", user))
	add("etc/ssl/certs/ca-certificates.crt", 0o644, 0, rootCertificates())
	add("usr/bin/coffer", 0o755, 0, read("coffer"))
	for _, name := range []string{"LICENSE", "THIRD-PARTY-LICENSES"} {
		add("usr/share/doc/coffer/"+name, 0o644, 0, read(name))
	}
	err = errors.Join(err, t.Close(), z.Close())
	return packed.Bytes(), err
}

// rootCertificates returns Mozilla's certificate authorities in the version that go.mod pins. Those
// that Mozilla trusts only with a constraint are left out, because a PEM file cannot express it.
func rootCertificates() []byte {
	out := []byte("# Certificate authorities of Mozilla's NSS, taken from golang.org/x/crypto/x509roots/fallback.\n" +
		"# The list is under the Mozilla Public License 2.0: https://mozilla.org/MPL/2.0/\n")
	for root := range bundle.Roots() {
		if root.Constraint == nil {
			out = append(out, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: root.Certificate})...)
		}
	}
	return out
}
