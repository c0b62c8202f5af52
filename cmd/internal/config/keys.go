package config

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"yakt/controller/access"
	"yakt/raftlog/migrate"
)

const (
	authorizerKey      = "authorizer.class.name"
	superUsersKey      = "super.users"
	allowEveryoneKey   = "allow.everyone.if.no.acl.found"
	standardAuthorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
)

// useProperties applies the keys of the table. It reports each one with an unusable value.
func (s *Settings) useProperties() (problems []error) {
	for _, row := range rows(s) {
		var err error
		switch text, set := s.Properties[row.Key]; {
		case !set, row.Key == "", text == "" && row.Value.optional: // Kafka's way to leave a key unset
		case text == "":
			err = errors.New("the key has no value; add one, or remove the key")
		case !IsSecret(row.Key) && swallowedSecret.MatchString(text):
			err = errors.New("the value contains the next key; remove the backslash at the end of the line")
		default:
			err = row.Value.set(text)
		}
		if err != nil && row.Value.lenient {
			s.lenientProblems = append(s.lenientProblems, fmt.Errorf("%s: %w", row.Key, err))
		} else if err != nil {
			problems = append(problems, fmt.Errorf("%s: %w", row.Key, err))
		}
	}
	problems = append(problems, s.useBrokerID(), s.loadListeners(), s.loadAuthorizer())
	s.DataDir = s.listedDataDir()
	return slices.DeleteFunc(problems, func(err error) bool { return err == nil })
}

// useBrokerID lets the older key stand in for node.id.
func (s *Settings) useBrokerID() error {
	switch _, both := s.Properties["node.id"]; {
	case s.brokerID < 0:
	case !both:
		s.NodeID = s.brokerID
	case s.NodeID != s.brokerID:
		return fmt.Errorf("broker.id: %d differs from node.id=%d; remove one of them", s.brokerID, s.NodeID)
	}
	return nil
}

// loadAuthorizer turns on authorization.
func (s *Settings) loadAuthorizer() (err error) {
	switch class := s.Properties[authorizerKey]; class {
	case "":
	case standardAuthorizer:
		if s.Authorizer, err = access.New(s.Properties[superUsersKey], s.Properties[allowEveryoneKey]); err != nil {
			return fmt.Errorf("%s: %w", superUsersKey, err)
		}
	case `"` + standardAuthorizer + `"`, "'" + standardAuthorizer + "'":
		return fmt.Errorf("%s: quotes are part of a value; remove them", authorizerKey)
	default:
		return fmt.Errorf("%s: YAKt cannot load %s; use %s", authorizerKey, class, standardAuthorizer)
	}
	return nil
}

// listedDataDir returns the first directory in the properties, or "". Kafka also keeps the metadata
// log in the first of log.dirs.
func (s *Settings) listedDataDir() string {
	// A released YAKt reads this key as a list too, so its data may be at the part before a comma.
	if dir := strings.TrimSpace(s.Properties["metadata.log.dir"]); dir != "" {
		if cut := SplitList(dir); len(cut) > 0 && migrate.BelongsToYakt(cut[0]) && !migrate.BelongsToYakt(dir) {
			return cut[0]
		}
		return dir
	}
	for _, key := range []string{"log.dirs", "log.dir"} {
		if dirs := SplitList(s.Properties[key]); len(dirs) > 0 {
			return dirs[0]
		}
	}
	return ""
}
