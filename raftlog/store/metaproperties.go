package store

// This file reads and writes an Identity as the file meta.properties, in version 1 of the format of Kafka's class
// MetaProperties. It is a Java properties file, which Kafka's tools can read too.

import (
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf16"

	"github.com/cockroachdb/pebble/v2/vfs"

	"yakt/records"
	"yakt/records/properties"
)

// These are YAKt's own keys in meta.properties, for the fields Joined and Listed of an Identity.
const (
	joinedKey = "yakt.joined"
	listedKey = "yakt.listed"
)

// maxMetaFileBytes limits how much of meta.properties is read. The file has only a few lines.
const maxMetaFileBytes = 64 << 10

// ReadIdentity reads meta.properties. The error is os.ErrNotExist if dir has no such file.
func ReadIdentity(fs vfs.FS, dir string) (Identity, error) {
	return ReadIdentityFile(fs, fs.PathJoin(dir, MetaFile))
}

// ReadIdentityFile is ReadIdentity for a file with another name.
func ReadIdentityFile(fs vfs.FS, path string) (Identity, error) {
	file, err := fs.Open(path)
	if err != nil {
		return Identity{}, err
	}

	text, readErr := io.ReadAll(io.LimitReader(file, maxMetaFileBytes))
	if err := errors.Join(readErr, file.Close()); err != nil {
		return Identity{}, fmt.Errorf("raftlog: read %s: %w", path, err)
	}
	return parseIdentity(path, string(text))
}

// parseIdentity reads the text of meta.properties. path names its source in errors.
func parseIdentity(path, text string) (Identity, error) {
	values, err := parseMetaProperties(text)
	if err != nil {
		return Identity{}, fmt.Errorf("raftlog: %s: %w", path, err)
	}

	// This also refuses the marker in a sealed directory, whose version is 99.
	version := values["version"]
	if version != "1" {
		return Identity{}, fmt.Errorf("raftlog: %s has version %q; this program reads version 1", path, version)
	}

	node, err := strconv.ParseInt(values["node.id"], 10, 32)
	if err != nil {
		return Identity{}, fmt.Errorf("raftlog: %s has no valid node.id: %q", path, values["node.id"])
	}
	directory, err := records.ParseUUID(values["directory.id"])
	if err != nil {
		return Identity{}, fmt.Errorf("raftlog: %s has no valid directory.id: %w", path, err)
	}
	if values["cluster.id"] == "" {
		return Identity{}, fmt.Errorf("raftlog: %s has no cluster.id", path)
	}

	listed := values[listedKey]
	if listed != "" {
		if _, err := ParseIDs(listed); err != nil {
			return Identity{}, fmt.Errorf("raftlog: %s has no valid %s: %w", path, listedKey, err)
		}
	}

	return Identity{
		Cluster:   values["cluster.id"],
		Node:      int32(node),
		Directory: directory,
		Joined:    values[joinedKey] == "true",
		Listed:    listed,
	}, nil
}

// parseMetaProperties returns the values in the text of meta.properties by their keys.
//
// A controller must see the same cluster id as the brokers do in their files. So the text is read as ISO 8859-1, as
// Kafka does although it writes UTF-8, and the cluster id alone keeps the spaces around it.
func parseMetaProperties(text string) (map[string]string, error) {
	parsed, err := properties.Parse([]byte(text), properties.Latin1)
	if err != nil {
		return nil, err
	}

	values := map[string]string{}
	for _, property := range parsed {
		value := property.Value
		if property.Key != "cluster.id" {
			value = strings.TrimSpace(value)
		}
		values[property.Key] = value
	}
	return values, nil
}

// Write replaces meta.properties in dir. After a crash, the file is either the old or the new one.
func (id Identity) Write(fs vfs.FS, dir string) error {
	return ReplaceFile(fs, fs.PathJoin(dir, MetaFile), id.fileText())
}

// fileText returns the content of meta.properties.
func (id Identity) fileText() string {
	text := "#\n" + id.databaseText()
	if id.Joined {
		text += joinedKey + "=true\n"
	}
	if id.Listed != "" {
		text += listedKey + "=" + id.Listed + "\n"
	}
	return text
}

// databaseText returns the lines of meta.properties that the database stores too: the version and the three ids.
func (id Identity) databaseText() string {
	return fmt.Sprintf("version=1\ncluster.id=%s\nnode.id=%d\ndirectory.id=%s\n",
		escape(id.Cluster), id.Node, id.Directory)
}

// escape encodes a value for a properties file in ISO 8859-1. Kafka accepts any text as a cluster id.
func escape(value string) string {
	var escaped []byte

	// Java's escapes stand for UTF-16 code units.
	units := utf16.Encode([]rune(value))
	for i, unit := range units {
		// A reader skips white space at the beginning of a value, unless it is escaped.
		leadingSpaceOrControl := i == 0 && unit <= ' '

		switch {
		case unit == '\\':
			escaped = append(escaped, `\\`...)
		case unit == '\n':
			escaped = append(escaped, `\n`...)
		case unit == '\r':
			escaped = append(escaped, `\r`...)
		case unit > unicode.MaxLatin1 || leadingSpaceOrControl:
			escaped = fmt.Appendf(escaped, `\u%04X`, unit)
		default:
			escaped = append(escaped, byte(unit))
		}
	}
	return string(escaped)
}

// FormatIDs returns node ids as text, such as 1,2,3. Identity.Listed has this form.
func FormatIDs(ids []int32) string {
	texts := make([]string, len(ids))
	for i, id := range ids {
		texts[i] = strconv.Itoa(int(id))
	}
	return strings.Join(texts, ",")
}

// ParseIDs reads the text that FormatIDs returns. An empty text is an error.
func ParseIDs(text string) (ids []int32, err error) {
	for field := range strings.SplitSeq(text, ",") {
		id, err := strconv.ParseInt(field, 10, 32)
		if err != nil {
			return nil, err
		}
		ids = append(ids, int32(id))
	}
	return ids, nil
}
