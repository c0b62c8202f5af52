package main

// This file packs all files of the container image, except the program, into a tar archive. The image is built from
// scratch, so it has no shell that could create them. It has the user and the folders of the image apache/kafka, so
// that it can replace that one.

import (
	"archive/tar"
	"bytes"
	"encoding/pem"
	"time"

	"golang.org/x/crypto/x509roots/fallback/bundle"
)

const (
	// rootUser is the id of root.
	rootUser = 0
	// appuser is the id of the user and the group of the apache/kafka image.
	appuser = 1000
)

// systemFolders belong to root. A parent comes before its children.
var systemFolders = []string{
	"etc", "etc/ssl", "etc/ssl/certs", "java-home", "java-home/bin", "mnt", "mnt/shared", "usr", "usr/bin", "usr/share",
	"usr/share/doc", "usr/share/doc/yakt", "var", "var/lib",
}

// kafkaFolders belong to appuser. The group 0 may write to them too, as in apache/kafka. Platforms that run a
// container as an arbitrary user give it that group.
var kafkaFolders = []string{
	"etc/kafka", "etc/kafka/docker", "etc/kafka/secrets", "mnt/shared/config", "var/lib/kafka",
	"var/lib/kafka/data",
}

// tarEntry is a folder, a file or a link in the archive. Each belongs to the group 0.
type tarEntry struct {
	header  tar.Header
	content []byte
}

func folderEntry(name string, owner int, mode int64) tarEntry {
	return tarEntry{header: tar.Header{Typeflag: tar.TypeDir, Name: name + "/", Uid: owner, Mode: mode}}
}

// fileEntry returns a file of root that everybody may read.
func fileEntry(name string, content []byte) tarEntry {
	header := tar.Header{Typeflag: tar.TypeReg, Name: name, Mode: 0o644, Size: int64(len(content))}
	return tarEntry{header: header, content: content}
}

func symlinkEntry(name, target string) tarEntry {
	return tarEntry{header: tar.Header{Typeflag: tar.TypeSymlink, Name: name, Linkname: target, Mode: 0o777}}
}

// imageFiles returns the archive, given YAKt's license and the notices about its dependencies.
func imageFiles(license, thirdParty []byte) ([]byte, error) {
	var entries []tarEntry
	for _, name := range systemFolders {
		entries = append(entries, folderEntry(name, rootUser, 0o755))
	}
	for _, name := range kafkaFolders {
		entries = append(entries, folderEntry(name, appuser, 0o775))
	}

	entries = append(entries,
		folderEntry("tmp", rootUser, 0o1777),
		fileEntry("etc/passwd", []byte("root:x:0:0::/:/sbin/nologin\nappuser:x:1000:1000::/tmp:/sbin/nologin\n")),
		fileEntry("etc/group", []byte("root:x:0:\nappuser:x:1000:\n")),
		fileEntry("etc/ssl/certs/ca-certificates.crt", rootCertificates()),
		fileEntry("usr/share/doc/yakt/LICENSE", license),
		fileEntry("usr/share/doc/yakt/"+noticesFile, thirdParty),
		// Some manifests name the command of apache/kafka.
		symlinkEntry("etc/kafka/docker/run", "../../../usr/bin/yakt"),
		// The link is relative, so that it also works where the image is mounted into a container of Kafka.
		symlinkEntry(javaLink, "../../usr/bin/yakt"),
	)
	return writeTar(entries)
}

// writeTar returns an archive with some entries. They get a fixed time, so that each build has the same bytes.
func writeTar(entries []tarEntry) ([]byte, error) {
	var archive bytes.Buffer
	w := tar.NewWriter(&archive)
	for _, entry := range entries {
		entry.header.ModTime = time.Unix(0, 0)
		if err := w.WriteHeader(&entry.header); err != nil {
			return nil, err
		}
		if _, err := w.Write(entry.content); err != nil {
			return nil, err
		}
	}

	err := w.Close()
	return archive.Bytes(), err
}

// rootCertificates returns Mozilla's root certificates as PEM. Those of the building machine could
// include private ones.
func rootCertificates() []byte {
	var text []byte
	for root := range bundle.Roots() {
		// PEM cannot express that a root is trusted only in part, so such a root is left out.
		if root.Constraint != nil {
			continue
		}
		block := &pem.Block{Type: "CERTIFICATE", Bytes: root.Certificate}
		text = append(text, pem.EncodeToMemory(block)...)
	}
	return text
}
