package main

import (
	"archive/tar"
	"bytes"
	"encoding/pem"
	"time"

	"golang.org/x/crypto/x509roots/fallback/bundle"
)

// appuser is the id of the user and the group of the apache/kafka image.
const appuser = 1000

// imageFiles returns a tar archive with the files of the image. An image from scratch has no shell
// that could create them.
//
// The folders of Kafka belong to the group 0, as in apache/kafka. Platforms that run a container
// as an arbitrary user give it that group.
func imageFiles(license, thirdParty []byte) ([]byte, error) {
	type entry struct {
		tar.Header
		content []byte
	}
	folder := func(name string, owner int, mode int64) entry {
		return entry{Header: tar.Header{Typeflag: tar.TypeDir, Name: name + "/", Uid: owner, Mode: mode}}
	}
	file := func(name string, content []byte) entry {
		return entry{tar.Header{Typeflag: tar.TypeReg, Name: name, Mode: 0o644, Size: int64(len(content))}, content}
	}
	var entries []entry
	for _, name := range []string{
		"etc", "etc/ssl", "etc/ssl/certs", "mnt", "mnt/shared", "usr", "usr/bin", "usr/share", "usr/share/doc",
		"usr/share/doc/yakt", "var", "var/lib",
	} {
		entries = append(entries, folder(name, 0, 0o755))
	}
	for _, name := range []string{
		"etc/kafka", "etc/kafka/docker", "etc/kafka/secrets", "mnt/shared/config", "var/lib/kafka",
		"var/lib/kafka/data",
	} {
		entries = append(entries, folder(name, appuser, 0o775))
	}
	entries = append(entries,
		folder("tmp", 0, 0o1777),
		file("etc/passwd", []byte("root:x:0:0::/:/sbin/nologin\nappuser:x:1000:1000::/tmp:/sbin/nologin\n")),
		file("etc/group", []byte("root:x:0:\nappuser:x:1000:\n")),
		file("etc/ssl/certs/ca-certificates.crt", authorities()),
		file("usr/share/doc/yakt/LICENSE", license),
		file("usr/share/doc/yakt/"+noticesFile, thirdParty),
		// Some manifests name the command of apache/kafka.
		entry{Header: tar.Header{
			Typeflag: tar.TypeSymlink, Name: "etc/kafka/docker/run", Linkname: "../../../usr/bin/yakt", Mode: 0o777,
		}},
	)
	var archive bytes.Buffer
	w := tar.NewWriter(&archive)
	for _, e := range entries {
		e.ModTime = time.Unix(0, 0)
		if err := w.WriteHeader(&e.Header); err != nil {
			return nil, err
		}
		if _, err := w.Write(e.content); err != nil {
			return nil, err
		}
	}
	err := w.Close()
	return archive.Bytes(), err
}

// authorities returns Mozilla's root certificates as PEM. Those of the building machine could
// include private ones. PEM cannot express that a root is trusted only in part, so such roots are
// left out.
func authorities() (text []byte) {
	for root := range bundle.Roots() {
		if root.Constraint == nil {
			text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: root.Certificate})...)
		}
	}
	return text
}
