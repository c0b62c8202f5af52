package download

// This file unpacks the archive of a release.

import (
	"archive/tar"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
)

// unpack writes the content of the archive's folder top to a new directory. It refuses an entry outside that folder, and links,
// which could lead out of it.
func unpack(archive, top, dir string) error {
	file, err := os.Open(archive)
	if err != nil {
		return err
	}
	defer file.Close()
	plain, err := gzip.NewReader(file)
	if err != nil {
		return err
	}

	for entries := tar.NewReader(plain); ; {
		entry, err := entries.Next()
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}

		first, rest, _ := strings.Cut(entry.Name, "/")
		if first != top || !filepath.IsLocal("./"+rest) {
			return fmt.Errorf("the entry %.200q is outside the folder %s", entry.Name, top)
		}
		switch path := filepath.Join(dir, rest); entry.Typeflag {
		case tar.TypeDir:
			err = os.MkdirAll(path, 0o755)
		case tar.TypeReg:
			err = writeFile(path, entries, entry.FileInfo().Mode())
		default:
			err = fmt.Errorf("the entry %.200q is neither a file nor a folder", entry.Name)
		}
		if err != nil {
			return err
		}
	}
}

// writeFile creates a file, which is executable if its mode in the archive is. It syncs the file, so that a loss of power
// cannot leave empty jars in a release that looks complete.
func writeFile(path string, content io.Reader, mode os.FileMode) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o644|mode&0o111)
	if err != nil {
		return err
	}
	_, err = io.Copy(file, content)
	return errors.Join(err, file.Sync(), file.Close())
}
