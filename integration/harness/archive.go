package harness

// This file keeps what a release has stored in a checked-in archive, so that tests can open it without a build of that release.

import (
	"archive/tar"
	"bytes"
	"cmp"
	"compress/gzip"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"testing"
	"unicode/utf8"
)

// dirPlaceholder stands for the archived directory in the text files of an archive.
const dirPlaceholder = "${archive}"

// loopbackAddr matches the address of a server that a test has started.
var loopbackAddr = regexp.MustCompile(`127\.0\.0\.1:\d+`)

// machineName matches the host name in advertised.json.
var machineName = regexp.MustCompile(`machine=\S* `)

// Pack writes the contents of a directory to a .tar.gz file, without owners, times and the host name. It fails the test if
// a file would reveal a path of this machine.
func Pack(t testing.TB, dir, file string) {
	t.Helper()
	var archive bytes.Buffer
	compressor, _ := gzip.NewWriterLevel(&archive, gzip.BestCompression) // The level is valid.
	w := tar.NewWriter(compressor)
	firstWith := map[string]string{} // Copies of a file become links, which keeps the archive small.

	err := fs.WalkDir(os.DirFS(dir), ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if entry.IsDir() {
			return w.WriteHeader(&tar.Header{Typeflag: tar.TypeDir, Name: name + "/", Mode: 0o700})
		}

		content, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil {
			return err
		}
		if isText(content) {
			content = bytes.ReplaceAll(content, []byte(dir), []byte(dirPlaceholder))
			content = machineName.ReplaceAll(content, []byte("machine=archive "))
		}
		if bytes.Contains(content, []byte(filepath.Dir(dir)+"/")) {
			return errors.New(name + " contains a path of this machine")
		}

		if first, isCopy := firstWith[string(content)]; isCopy {
			return w.WriteHeader(&tar.Header{Typeflag: tar.TypeLink, Name: name, Linkname: first, Mode: 0o600})
		}
		firstWith[string(content)] = name
		if err := w.WriteHeader(&tar.Header{Name: name, Mode: 0o600, Size: int64(len(content))}); err != nil {
			return err
		}
		_, err = w.Write(content)
		return err
	})
	if err := cmp.Or(err, w.Close(), compressor.Close()); err != nil {
		t.Fatalf("pack %s: %v", file, err)
	}
	if err := os.WriteFile(file, archive.Bytes(), 0o644); err != nil {
		t.Fatal(err)
	}
}

// Unpack returns a new directory with the contents of an archive. In its JSON files, each loopback address is replaced by one
// that the test has reserved, because another process may own the original.
func Unpack(t testing.TB, file string) string {
	t.Helper()
	archive, err := os.Open(file)
	if err != nil {
		t.Fatal(err)
	}
	defer archive.Close()
	decompressor, err := gzip.NewReader(archive)
	if err != nil {
		t.Fatalf("unpack %s: %v", file, err)
	}

	reserved := map[string]string{}
	replaceAddr := func(addr []byte) []byte {
		if reserved[string(addr)] == "" {
			reserved[string(addr)] = FreeAddr(t)
		}
		return []byte(reserved[string(addr)])
	}

	dir, r, contents := TempDir(t), tar.NewReader(decompressor), map[string][]byte{}
	for {
		header, err := r.Next()
		if err == io.EOF {
			return dir
		}
		if err != nil {
			t.Fatalf("unpack %s: %v", file, err)
		}

		path := filepath.Join(dir, header.Name)
		switch header.Typeflag {
		case tar.TypeDir:
			err = os.MkdirAll(path, 0o700)
		case tar.TypeLink:
			contents[header.Name] = contents[header.Linkname]
		default:
			contents[header.Name], err = io.ReadAll(r)
		}
		if err != nil {
			t.Fatalf("unpack %s: %v", file, err)
		}

		if content, isFile := contents[header.Name]; isFile {
			content = bytes.ReplaceAll(content, []byte(dirPlaceholder), []byte(filepath.ToSlash(dir)))
			if filepath.Ext(path) == ".json" {
				content = loopbackAddr.ReplaceAllFunc(content, replaceAddr)
			}
			write(t, path, content)
		}
	}
}

// isText reports whether a file can be edited. The binary ones have checksums.
func isText(content []byte) bool { return utf8.Valid(content) && !bytes.Contains(content, []byte{0}) }
