package store

import (
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"unicode/utf16"

	"github.com/cockroachdb/pebble/v2/vfs"

	"yakt/records"
	"yakt/records/properties"
)

// Our own keys in meta.properties.
const (
	joinedKey = "yakt.joined"
	listedKey = "yakt.listed"
)

// databaseText returns the part that the database stores.
func (id Identity) databaseText() string {
	return fmt.Sprintf("version=1\ncluster.id=%s\nnode.id=%d\ndirectory.id=%s\n",
		escape(id.Cluster), id.Node, id.Directory)
}

// escape returns a value of a properties file in ISO 8859-1. Kafka accepts any text as a cluster id.
func escape(value string) string {
	var b []byte
	for i, c := range utf16.Encode([]rune(value)) {
		switch {
		case c == '\\':
			b = append(b, `\\`...)
		case c == '\n':
			b = append(b, `\n`...)
		case c == '\r':
			b = append(b, `\r`...)
		case c > 0xff, i == 0 && c <= ' ':
			b = fmt.Appendf(b, `\u%04X`, c)
		default:
			b = append(b, byte(c))
		}
	}
	return string(b)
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

// FormatIDs returns node ids as text, such as 1,2,3.
func FormatIDs(ids []int32) string {
	texts := make([]string, len(ids))
	for i, id := range ids {
		texts[i] = strconv.Itoa(int(id))
	}
	return strings.Join(texts, ",")
}

// ParseIDs reads the text that FormatIDs returns.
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

func parseIdentity(path, text string) (Identity, error) {
	all, err := properties.Parse([]byte(text), properties.Latin1) // as Kafka does, though it writes UTF-8
	if err != nil {
		return Identity{}, fmt.Errorf("raftlog: %s: %w", path, err)
	}
	values := map[string]string{}
	for _, p := range all {
		values[p.Key] = p.Value
		if p.Key != "cluster.id" { // its spaces count for brokers
			values[p.Key] = strings.TrimSpace(p.Value)
		}
	}
	if v := values["version"]; v != "1" {
		return Identity{}, fmt.Errorf("raftlog: %s has version %q; this program reads version 1", path, v)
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
	if _, err := ParseIDs(listed); err != nil && listed != "" {
		return Identity{}, fmt.Errorf("raftlog: %s has no valid %s: %w", path, listedKey, err)
	}
	return Identity{
		Cluster:   values["cluster.id"],
		Node:      int32(node),
		Directory: directory,
		Joined:    values[joinedKey] == "true",
		Listed:    listed,
	}, nil
}

// ReadIdentity reads meta.properties. The error is os.ErrNotExist if dir has no such file.
func ReadIdentity(fs vfs.FS, dir string) (Identity, error) {
	return ReadIdentityFile(fs, fs.PathJoin(dir, MetaFile))
}

// ReadIdentityFile is ReadIdentity for a file with another name.
func ReadIdentityFile(fs vfs.FS, path string) (Identity, error) {
	f, err := fs.Open(path)
	if err != nil {
		return Identity{}, err
	}
	text, err := io.ReadAll(io.LimitReader(f, 64<<10))
	if err := errors.Join(err, f.Close()); err != nil {
		return Identity{}, fmt.Errorf("raftlog: read %s: %w", path, err)
	}
	return parseIdentity(path, string(text))
}

// Write replaces meta.properties in dir. After a crash, the file is either the old or the new one.
func (id Identity) Write(fs vfs.FS, dir string) error {
	return ReplaceFile(fs, fs.PathJoin(dir, MetaFile), id.fileText())
}

// ReplaceFile writes a small file. After a crash, it has the old text or the new one.
func ReplaceFile(fs vfs.FS, path, text string) error {
	err := writeFile(fs, path+".tmp", text)
	if err == nil {
		err = fs.Rename(path+".tmp", path)
	}
	if err == nil {
		err = SyncDir(fs, fs.PathDir(path))
	}
	if err != nil {
		return fmt.Errorf("raftlog: write %s: %w", path, err)
	}
	return nil
}

func writeFile(fs vfs.FS, path, text string) error {
	f, err := fs.Create(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	_, err = f.Write([]byte(text))
	if err == nil {
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}
