package config

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"yakt/cmd/internal/config/source"
	"yakt/controller/access"
)

// A key of the properties file is of one of three kinds:
//
//	in the table  it has an effect
//	rejected      the start fails, because the operator relies on it for more than speed
//	ignored       all others; one warning at the start lists them

const (
	authorizerKey      = "authorizer.class.name"
	superUsersKey      = "super.users"
	allowEveryoneKey   = "allow.everyone.if.no.acl.found"
	standardAuthorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
)

// useProperties applies s.Properties. It reports each key with an unusable value.
func (s *Settings) useProperties() (problems []error) {
	known := map[string]value{}
	for row := range rows(s) {
		if row.Key != "" {
			known[row.Key] = row.Value
		}
	}
	for _, key := range slices.Sorted(maps.Keys(s.Properties)) {
		if err := s.useKey(key, known[key]); err != nil {
			problems = append(problems, fmt.Errorf("%s: %w", key, err))
		}
	}
	problems = append(problems, s.loadListeners(), s.loadAuthorizer())
	s.DataDir = s.listedDataDir()
	return slices.DeleteFunc(problems, func(err error) bool { return err == nil })
}

// useKey applies one key. Its value has no setter if the table lacks the key.
func (s *Settings) useKey(key string, v value) error {
	text, name := s.Properties[key], withoutListener(key)
	reason := rejection(key, text)
	switch {
	case text == "" && v.set != nil && !v.optional:
		return errors.New("the key has no value; add one, or remove the key")
	case text == "": // Kafka's way to leave a key unset
	case source.IsProviderKey(key):
	case v.set != nil:
		return v.set(text)
	case reason != "":
		return errors.New(reason)
	case strings.HasPrefix(name, "ssl."), isSASLKey(name): // see checkSecurityKeys
	case strings.HasPrefix(key, "listener.name.") && !slices.Contains(perListener, name):
		return errors.New("no such key for one listener; correct it or remove it")
	case strings.HasPrefix(key, "yakt."):
		return errors.New("no such key; correct it or remove it")
	default:
		s.Ignored = append(s.Ignored, key)
	}
	return nil
}

// loadAuthorizer turns on authorization. Without the class, Kafka would ignore the other two keys
// and allow everything, so they are refused.
func (s *Settings) loadAuthorizer() error {
	class, superUsers, open := authorizerKey, superUsersKey, allowEveryoneKey
	switch value := s.Properties[class]; value {
	case standardAuthorizer:
	case "":
		if s.Properties[superUsers] != "" || s.Properties[open] != "" {
			return fmt.Errorf("%s and %s have no effect without %s; add %[3]s=%s",
				superUsers, open, class, standardAuthorizer)
		}
		return nil
	default:
		return fmt.Errorf("%s: YAKt cannot load %s; use %s", class, value, standardAuthorizer)
	}
	authorizer, err := access.New(s.Properties[superUsers], s.Properties[open])
	if err != nil {
		return fmt.Errorf("%s: %w", superUsers, err)
	}
	s.Authorizer = authorizer
	return nil
}

// listedDataDir returns the first directory in the properties, or "". Kafka also keeps the metadata
// log in the first of log.dirs.
func (s *Settings) listedDataDir() string {
	for _, key := range []string{"metadata.log.dir", "log.dirs", "log.dir"} {
		dirs := List(s.Properties[key])
		if len(dirs) > 0 {
			return dirs[0]
		}
	}
	return ""
}

// rejection returns why a key prevents the start, or an empty string.
func rejection(key, value string) string {
	const plugin = "YAKt cannot load JVM plug-ins, so their rules would not apply; remove the key"
	name := withoutListener(key)
	switch {
	case name == "principal.builder.class" && value == defaultPrincipals:
	case name == "principal.builder.class", name == "security.providers":
		return plugin
	case name == "security.inter.broker.protocol": // only for brokers, see loadSecurity
	case strings.HasPrefix(name, "security."):
		return "no such key in Kafka; correct it or remove it"
	case name == "create.topic.policy.class.name", name == "alter.config.policy.class.name",
		name == "client.quota.callback.class":
		return plugin
	}
	return ""
}

// withoutListener removes the prefix of a key for one listener. For example,
// listener.name.controller.ssl.keystore.location becomes ssl.keystore.location.
func withoutListener(key string) string {
	rest, found := strings.CutPrefix(key, "listener.name.")
	if !found {
		return key
	}
	_, name, found := strings.Cut(rest, ".")
	if !found {
		return key
	}
	return name
}

// defaultPrincipals is Kafka's own way to make a principal, which YAKt follows.
const defaultPrincipals = "org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder"

// perListener lists the keys without an effect that may have the prefix of a listener. A mistake in
// any other key could make the listener less secure.
var perListener = []string{"max.connections", "max.connection.creation.rate", "num.network.threads"}
