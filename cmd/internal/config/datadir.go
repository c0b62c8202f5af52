package config

// This file finds the data directory in the properties. It keeps a node from starting empty in a directory that is only a
// misreading of the intended one. A node whose data is in such a directory already stays there, and only warns.

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"yakt/cmd/internal/config/source"
	"yakt/raftlog/migrate"
)

// listedDataDir returns the data directory that the properties name, or "".
func (s *Settings) listedDataDir() string {
	key := s.dataDirKey()
	return dataDirIn(key, s.Properties[key])
}

// dataDirKey returns the key that names the data directory, or "".
func (s *Settings) dataDirKey() string {
	for _, key := range source.DirKeys {
		if dataDirIn(key, s.Properties[key]) != "" {
			return key
		}
	}
	return ""
}

// dataDirIn returns the directory for the value of a key. Like Kafka, it takes the first entry of log.dirs or log.dir.
func dataDirIn(key, value string) string {
	if key == "metadata.log.dir" {
		return resolveMetadataLogDir(value)
	}
	if dirs := SplitList(value); len(dirs) > 0 {
		return dirs[0]
	}
	return ""
}

// resolveMetadataLogDir returns the directory for a value of metadata.log.dir. That is one path, even with a comma or a no-break
// space at its end. But earlier releases of YAKt cut it there, and a node must not overlook that data after an upgrade.
func resolveMetadataLogDir(path string) string {
	trimmed := strings.TrimSpace(path)
	parts := SplitList(trimmed)
	if len(parts) == 0 {
		return trimmed
	}

	for _, dir := range []string{path, trimmed, parts[0]} {
		if contentOf(dir) == yaktLog {
			return dir
		}
	}
	return path
}

// dirContent ranks what a directory contains.
type dirContent int

const (
	noData dirContent = iota
	// formatted is a directory of Kafka's format tool, in which Apache's controller may have run.
	formatted
	// yaktLog is a directory in which YAKt has run.
	yaktLog
)

func contentOf(dir string) dirContent {
	if dir == "" {
		return noData
	}
	if migrate.BelongsToYakt(dir) || migrate.BelongsToYakt(filepath.Join(dir, migrate.InnerFolder)) {
		return yaktLog
	}
	if _, err := os.Stat(filepath.Join(dir, metaFile)); err == nil {
		return formatted
	}
	return noData
}

// checkDirPaths returns an error if the node would run in a misread directory. It adds a warning for any other such path.
func (s *Settings) checkDirPaths() (refusal error) {
	for _, v := range s.Values.All {
		if _, isSet := s.Properties[v.Key]; !isSet || !slices.Contains(source.DirKeys, v.Key) {
			continue
		}
		decides := v.Key == s.dataDirKey() && s.usesListedDir()
		misread := v.MisreadPath()

		switch {
		case misread != nil && decides && !mayStayIn(s.ApacheDir, dataDirIn(v.Key, misread.Meant), misread.IsAmbiguous):
			refusal = misread.Err
		case decides:
			refusal = checkOtherSpellings(v, s.ApacheDir)
		}

		if misread != nil && misread.Err != refusal {
			warning := s.Mask(misread.Err).Error()
			if decides {
				warning += fmt.Sprintf(". This node uses %q; before you change that path, stop the node and move its data", s.ApacheDir)
			}
			s.Values.Warnings = append(s.Values.Warnings, warning)
		}
	}
	return s.Mask(refusal)
}

// mayStayIn reports whether a node may use a directory, although its author seems to have meant another one.
func mayStayIn(dir, meant string, isAmbiguous bool) bool {
	switch {
	case dir == meant: // The damage is in another entry of the list.
		return true
	case contentOf(dir) == yaktLog && !isAmbiguous: // An upgrade must not stop a node that has run there.
		return true
	}
	return contentOf(dir) > contentOf(meant)
}

// lostEscape matches what a shell leaves of \uXXXX without quotes.
var lostEscape = regexp.MustCompile(`u[[:xdigit:]]{4}`)

// checkOtherSpellings refuses a data directory if the node's data is at the same path in another encoding. A path with
// an ä that is written with the wrong escapes would otherwise let the node start empty.
func checkOtherSpellings(v source.Value, dir string) error {
	inLatin1 := encodeLatin1(dir)
	unescaped := lostEscape.ReplaceAllStringFunc(dir, func(escape string) string {
		character, _ := strconv.Unquote(`"\` + escape + `"`)
		return character
	})

	for _, other := range []string{decodeLatin1(dir), inLatin1, string([]rune(inLatin1)), unescaped} {
		if other == dir || contentOf(other) <= contentOf(dir) {
			continue
		}
		advice := "move the data"
		if utf8.ValidString(other) { // No property can name any other path.
			advice = "move the data, or " + v.AdviceToWrite(strings.Replace(v.Text, dir, other, 1))
		}
		return fmt.Errorf("%v: %s: the data directory is %q, but the node's data is in %q; %s", v.Origin, v.Key, dir, other, advice)
	}
	return nil
}
