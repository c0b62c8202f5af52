package config

// This file applies the properties to the settings. Most keys set one field, through their row of the table in table.go.
// The keys for the node id, the listeners, the authorizer and the data directory depend on each other, and have code of
// their own. Keys that have no row are the subject of unused.go.

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"yakt/controller/access"
	"yakt/raftlog/migrate"
)

// These are Kafka's keys for authorization.
const (
	authorizerKey    = "authorizer.class.name"
	superUsersKey    = "super.users"
	allowEveryoneKey = "allow.everyone.if.no.acl.found"
)

// standardAuthorizer is the class of Kafka's own authorizer (KIP-801). YAKt follows its rules, and can run no other.
const standardAuthorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"

// useProperties applies the keys of the table. It returns an error for each one with an unusable value, and each
// error begins with its key.
func (s *Settings) useProperties() (problems []error) {
	for _, row := range rows(s) {
		key := row.Key
		text, isSet := s.Properties[key]
		if !isSet || key == "" {
			continue
		}
		err := row.setFromProperty(text)
		if err == nil {
			continue
		}

		problem := fmt.Errorf("%s: %w", key, err)
		if row.Value.lenient { // Load decides whether this stops the start.
			s.inputs.lenientProblems = append(s.inputs.lenientProblems, problem)
		} else {
			problems = append(problems, problem)
		}
	}

	problems = append(problems, s.useBrokerID())
	problems = append(problems, s.loadListeners())
	problems = append(problems, s.loadAuthorizer())
	s.DataDir = s.listedDataDir()
	problems = append(problems, checkOtherEncodings(s.DataDir))

	return slices.DeleteFunc(problems, func(err error) bool { return err == nil })
}

// setFromProperty parses the value of a row's key into the row's field.
func (r row) setFromProperty(text string) error {
	if text == "" {
		if r.Value.optional { // An empty value is Kafka's way to leave a key unset.
			return nil
		}
		return errors.New("the key has no value; add one, or remove the key")
	}

	// A stray backslash joins the next line to this value. If that line has a secret, the parser's error would quote it.
	if !IsSecret(r.Key) && swallowedSecret.MatchString(text) {
		return errors.New("the value contains another key; put that key on its own line, and remove any backslash at the end of this line")
	}
	return r.Value.set(text)
}

// hasBrokerID reports whether the properties set broker.id. Its default of -1 means that they do not.
func (s *Settings) hasBrokerID() bool { return s.inputs.brokerID >= 0 }

// useBrokerID lets the older key broker.id stand in for node.id. If both are set, they must agree.
func (s *Settings) useBrokerID() error {
	if !s.hasBrokerID() {
		return nil
	}

	brokerID := s.inputs.brokerID
	if _, hasNodeID := s.Properties["node.id"]; !hasNodeID {
		s.NodeID = brokerID
		return nil
	}
	if s.NodeID != brokerID {
		return fmt.Errorf("broker.id: %d differs from node.id=%d; remove one of them", brokerID, s.NodeID)
	}
	return nil
}

// loadAuthorizer turns on authorization if the properties name Kafka's standard authorizer. Any other class is an error,
// because the node would otherwise run without the rules that the operator relies on.
func (s *Settings) loadAuthorizer() error {
	class := s.Properties[authorizerKey]
	switch class {
	case "":
		return nil

	case standardAuthorizer:
		var err error
		s.Authorizer, err = access.New(s.Properties[superUsersKey], s.Properties[allowEveryoneKey])
		if err != nil {
			return fmt.Errorf("%s: %w", superUsersKey, err)
		}
		return nil

	case `"` + standardAuthorizer + `"`, "'" + standardAuthorizer + "'":
		return fmt.Errorf("%s: the quotes are read as part of the value; remove them", authorizerKey)

	default:
		return fmt.Errorf("%s: YAKt cannot load %s; use %s", authorizerKey, class, standardAuthorizer)
	}
}

// listedDataDir returns the data directory that the properties name, or "". Like Kafka, it takes metadata.log.dir, and
// otherwise the first of log.dirs or log.dir.
func (s *Settings) listedDataDir() string {
	if dir := strings.TrimSpace(s.Properties["metadata.log.dir"]); dir != "" {
		return resolveMetadataLogDir(dir)
	}

	for _, key := range []string{"log.dirs", "log.dir"} {
		if dirs := SplitList(s.Properties[key]); len(dirs) > 0 {
			return dirs[0]
		}
	}
	return ""
}

// resolveMetadataLogDir returns the directory for a value of metadata.log.dir. That is one path, even with a comma. But an
// older release of YAKt reads it as a list, so the data may be at the part before the comma. A node that overlooked it
// there would start with an empty directory after an upgrade.
func resolveMetadataLogDir(path string) string {
	parts := SplitList(path)
	if len(parts) == 0 {
		return path
	}

	beforeComma := parts[0]
	if migrate.BelongsToYakt(beforeComma) && !migrate.BelongsToYakt(path) {
		return beforeComma
	}
	return path
}

// checkOtherEncodings refuses a data directory if the node's data is at the same path in another encoding. A path with
// an ä that is written with the wrong escapes would otherwise let the node start empty.
func checkOtherEncodings(dir string) error {
	inLatin1 := encodeLatin1(dir)
	for _, other := range []string{decodeLatin1(dir), inLatin1, string([]rune(inLatin1))} {
		if other != dir && amountOfData(other) > amountOfData(dir) {
			return fmt.Errorf("the data directory is %+q, but the node's data is in %+q; write that path, or move the data", dir, other)
		}
	}
	return nil
}

// amountOfData ranks a directory: one in which YAKt has run is above one that has only the ids, and that above any other.
func amountOfData(dir string) int {
	if migrate.BelongsToYakt(dir) || migrate.BelongsToYakt(filepath.Join(dir, migrate.InnerFolder)) {
		return 2
	}
	if _, err := os.Stat(filepath.Join(dir, metaFile)); err == nil {
		return 1
	}
	return 0
}
