package migration

import (
	"maps"
	"slices"
	"strings"

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/datadir"
	"yakt/cmd/internal/security"
	"yakt/controller/configs"
)

// oldSettings is the properties file of an Apache controller, as YAKt would use it.
type oldSettings struct {
	file    string
	keys    map[string]string
	applied config.Settings
	refused error // the reasons for which YAKt would not start with the file
}

func readOldSettings(file string) (s *oldSettings, err error) {
	s = &oldSettings{file: file}
	if s.keys, err = config.ReadProperties(file); err != nil {
		return nil, err
	}
	if s.applied, s.refused = config.Load(config.Flags{Config: file}); s.refused == nil {
		_, s.refused = security.Load(s.applied)
	}
	return s, nil
}

// checkSettings compares the file with the cluster. Some data needs a setting that no log has.
func (r *rehearsal) checkSettings() {
	var acls, tokens bool
	if r.image != nil {
		acls = datadir.HasACLs(r.image)
		for range r.image.DelegationTokens() {
			tokens = true
			break
		}
	}
	s := r.settings
	switch {
	case s == nil && (acls || tokens):
		r.problem("the cluster has ACLs or delegation tokens, which need settings of the old controllers; " +
			"repeat the check with --config")
	case s == nil:
		r.note("No log has the session timeout, the defaults of topics and the rules of listeners. " +
			"Check them with --config.")
	case s.refused != nil:
		for line := range strings.Lines(s.refused.Error()) {
			r.problem("%s", strings.TrimSpace(line))
		}
	case acls && s.applied.Authorizer == nil:
		r.problem("the cluster has ACLs, but %s has no authorizer.class.name, so they would have no effect", s.file)
	case tokens && len(s.applied.TokenKey) == 0:
		r.problem("the cluster has delegation tokens, but %s has no %s; they would stop working", s.file,
			config.TokenKey)
	}
}

// applies lists the settings that YAKt takes over, without secrets.
func (s *oldSettings) applies() (list []string) {
	for _, key := range slices.Sorted(maps.Keys(s.keys)) {
		value := s.keys[key]
		switch {
		case value == "", slices.Contains(s.applied.Ignored, key):
			continue
		case configs.BrokerSensitive(key): // unknown keys too
			value = "(hidden)"
		}
		list = append(list, key+"="+value)
	}
	return list
}
