package config

// This file applies the properties to the settings. Most keys set one field, through their row of the table in table.go.
// The keys for the node id, the listeners, the authorizer and the data directory depend on each other, and have code of
// their own. Keys that have no row are the subject of unused.go.

import (
	"errors"
	"fmt"
	"slices"

	"yakt/controller/access"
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
