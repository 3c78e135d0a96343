package main

import (
	"archive/tar"
	"debug/elf"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/validate"
)

var imageFile = flag.String("image", "", "the absolute path of an image that .ci/release has built")

// TestImage unpacks the image of each architecture, and runs the one that fits this machine.
func TestImage(t *testing.T) {
	if *imageFile == "" {
		t.Skip("needs -image; .ci/release-twice.sh passes it")
	}
	dir := t.TempDir()
	if out, err := exec.Command("tar", "-xf", *imageFile, "-C", dir).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	top := must(layout.ImageIndexFromPath(dir))
	named := must(top.IndexManifest()).Manifests[0]
	version, _ := strings.CutPrefix(named.Annotations["io.containerd.image.name"], "docker.io/library/coffer:")
	index := must(top.ImageIndex(named.Digest))
	var classic tarball.Manifest
	if err := json.Unmarshal(must(os.ReadFile(filepath.Join(dir, "manifest.json"))), &classic); err != nil {
		t.Fatal(err)
	}
	machines := map[string]elf.Machine{"amd64": elf.EM_X86_64, "arm64": elf.EM_AARCH64}
	for i, d := range must(index.IndexManifest()).Manifests {
		arch, image := d.Platform.Architecture, must(index.Image(d.Digest))
		if err := validate.Image(image); err != nil {
			t.Error(err)
		}
		if !strings.HasPrefix(classic[i].RepoTags[0], "coffer:"+version) || classic[i].Config != blobPath(must(image.Manifest()).Config) {
			t.Errorf("%s: manifest.json has %+v", arch, classic[i])
		}
		root, config := unpack(t, image), must(image.ConfigFile()).Config
		program := must(elf.Open(root + config.Entrypoint[0]))
		if program.Machine != machines[arch] {
			t.Errorf("%s: the program is for %s", arch, program.Machine)
		}
		program.Close()
		delete(machines, arch)
		if _, ok := config.Volumes["/var/lib/coffer"]; !ok || config.User != "65532:65532" {
			t.Errorf("%s: user %s, volumes %v", arch, config.User, config.Volumes)
		}
		if n := strings.Count(string(must(os.ReadFile(root+"/etc/ssl/certs/ca-certificates.crt"))), "BEGIN CERTIFICATE"); n < 50 {
			t.Errorf("%s: %d certificate authorities", arch, n)
		}
		if arch == runtime.GOARCH {
			checkEntryPoint(t, root, config, version)
		}
	}
	if len(machines) > 0 {
		t.Errorf("no image for %v", machines)
	}
}

func checkEntryPoint(t *testing.T, root string, config v1.Config, version string) {
	var uid, gid int
	must(fmt.Sscanf(config.User, "%d:%d", &uid, &gid))
	run := func(args ...string) string {
		t.Helper()
		attributes := &syscall.SysProcAttr{Chroot: root, Credential: &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}}
		if os.Geteuid() != 0 { // As in a rootless container, the caller appears as the image's user.
			attributes.Cloneflags, attributes.Credential.NoSetGroups = syscall.CLONE_NEWUSER, true
			attributes.UidMappings = []syscall.SysProcIDMap{{ContainerID: uid, HostID: os.Geteuid(), Size: 1}}
			attributes.GidMappings = []syscall.SysProcIDMap{{ContainerID: gid, HostID: os.Getegid(), Size: 1}}
		}
		cmd := exec.Cmd{
			Path: config.Entrypoint[0], Args: slices.Concat(config.Entrypoint, args), Env: config.Env, Dir: config.WorkingDir,
			Stdin: strings.NewReader(""), SysProcAttr: attributes,
		}
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("coffer %s: %v\n%s", strings.Join(args, " "), err, out)
		}
		return string(out)
	}
	if got := run("--version"); !strings.HasPrefix(got, "coffer "+version+" ") {
		t.Errorf("the image coffer:%s contains %s", version, got)
	}
	passphrase := root + "/tmp/passphrase"
	if err := errors.Join(os.WriteFile(passphrase, []byte("a passphrase for this test only"), 0o600), chown(passphrase, uid, gid)); err != nil {
		t.Fatal(err)
	}
	for _, dir := range []string{"/var/lib/coffer", "/tmp/node"} {
		run("node", "init", "--dir", dir, "--passphrase-file", "/tmp/passphrase")
		owner := must(os.Stat(root + dir + "/keystore")).Sys().(*syscall.Stat_t).Uid
		if os.Geteuid() == 0 && int(owner) != uid {
			t.Errorf("the keystore in %s belongs to user %d", dir, owner)
		}
	}
}

// unpack returns the image's root directory, in which coffer must be the only program.
func unpack(t *testing.T, image v1.Image) string {
	root, files := t.TempDir(), mutate.Extract(image)
	defer files.Close()
	for entries := tar.NewReader(files); ; {
		h, err := entries.Next()
		if errors.Is(err, io.EOF) {
			return root
		}
		if err != nil {
			t.Fatal(err)
		}
		path, mode := filepath.Join(root, h.Name), h.FileInfo().Mode()
		if mode.IsDir() {
			err = os.MkdirAll(path, 0o700)
		} else {
			err = os.WriteFile(path, must(io.ReadAll(entries)), 0o600)
			if mode&0o111 != 0 && h.Name != "usr/bin/coffer" {
				t.Errorf("%s is executable", h.Name)
			}
		}
		if err := errors.Join(err, chown(path, h.Uid, h.Gid), os.Chmod(path, mode), os.Chmod(root, 0o755)); err != nil {
			t.Fatal(err)
		}
	}
}

func chown(path string, uid, gid int) error {
	if os.Geteuid() != 0 {
		return nil
	}
	return os.Chown(path, uid, gid)
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}
