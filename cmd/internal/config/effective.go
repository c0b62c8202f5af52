package config

// This file lists the settings in effect for `yakt config`, each with the place that its value comes from. It also
// decides which values are secret, and must not be shown.

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"yakt/cmd/internal/config/source"
	"yakt/controller/configs"
)

// hidden is shown in place of a secret.
const hidden = "(hidden)"

// A Setting is one line of `yakt config`.
type Setting struct {
	// Name is the key of the setting, or its flag if it has no key.
	Name string `json:"name"`
	// Value is the value in effect, with its secrets hidden.
	Value string `json:"value"`
	// Source says where the value comes from, such as a flag, a line of a file, or "default".
	Source string `json:"source"`
}

// Effective returns the settings that apply: those of the table in its order, and then the other keys by name.
// flags must be those that the settings were loaded from.
func (s *Settings) Effective(flags Flags) []Setting {
	flagTexts := flags.givenTexts()
	unlisted := s.propertiesWithEffect()

	var all []Setting
	for _, row := range rows(new(Settings)) {
		if setting, ok := s.settingOfRow(row, flagTexts, unlisted); ok {
			all = append(all, setting)
		}
		delete(unlisted, row.Key)
	}

	// What is left has no row of its own, such as a key with the prefix of a listener.
	for _, key := range slices.Sorted(maps.Keys(unlisted)) {
		if unlisted[key].Text != "" {
			all = append(all, settingOfProperty(unlisted[key]))
		}
	}
	return all
}

// givenTexts returns the text of each flag on the command line, by row.Flag. A repeated flag has spaces between its texts.
func (f Flags) givenTexts() map[string]string {
	texts := map[string]string{}
	for row, text := range f.given(new(Settings)) {
		if earlier, ok := texts[row.Flag]; ok {
			text = earlier + " " + text
		}
		texts[row.Flag] = text
	}
	return texts
}

// propertiesWithEffect returns the properties that this node does not ignore, by key.
func (s *Settings) propertiesWithEffect() map[string]source.Value {
	properties := map[string]source.Value{}
	for _, property := range s.Values.All {
		if !slices.Contains(s.Ignored, property.Key) {
			properties[property.Key] = property
		}
	}
	return properties
}

// settingOfRow returns the line for a row of the table. It shows the first of these that exists: the flag, the property,
// a value that follows from other settings, the default. It returns false if the row has nothing to show.
func (s *Settings) settingOfRow(r row, flagTexts map[string]string, properties map[string]source.Value) (Setting, bool) {
	flag := r.flagName()
	name := cmp.Or(r.Key, "--"+flag)

	if text, given := flagTexts[r.Flag]; given {
		if flag == "add-scram" { // Its entries have passwords.
			text = hidden
		}
		return Setting{Name: name, Value: text, Source: "--" + flag}, true
	}

	if property, ok := properties[r.Key]; ok {
		return settingOfProperty(property), true
	}

	if r.Key == "node.id" && s.hasBrokerID() {
		return Setting{Name: name, Value: strconv.Itoa(int(s.NodeID)), Source: "broker.id"}, true
	}

	if r.Key == configs.MinISR && !s.startsWithELR() {
		return Setting{Name: name, Value: strconv.Itoa(int(s.MinISR)), Source: "default without ELR"}, true
	}

	derived := s.derivedValue(flag)
	if derived != "" && derived != r.Default {
		if s.overlapsSecret(derived) {
			derived = hidden
		}
		return Setting{Name: name, Value: derived, Source: "other settings"}, true
	}

	// The default of broker.id only stands for "unset".
	if r.Default == "" || r.Key == "broker.id" {
		return Setting{}, false
	}
	return Setting{Name: name, Value: r.Default, Source: "default"}, true
}

// derivedValue returns the value in effect for a flag that has no key of its own, but that the properties can decide.
// It returns "" for any other flag.
func (s *Settings) derivedValue(flag string) string {
	switch flag {
	case "data-dir":
		return s.DataDir
	case "addr":
		return s.Addr
	case "advertise":
		return s.ownAddr()
	case "listener-name":
		return s.ListenerName
	case "cluster-id":
		return s.ClusterID
	}
	return ""
}

// overlapsSecret reports whether a text contains the value of a secret property, or is a part of one. A value that was
// derived from a secret would give it away.
func (s *Settings) overlapsSecret(text string) bool {
	for _, property := range s.Values.All {
		if !property.Secret || property.Text == "" {
			continue
		}
		if strings.Contains(property.Text, text) || strings.Contains(text, property.Text) {
			return true
		}
	}
	return false
}

// urlCredentials matches the user and the password in a URL.
var urlCredentials = regexp.MustCompile(`://[^/\s]*@`)

// settingOfProperty returns the line for a property, without any secret.
func settingOfProperty(property source.Value) Setting {
	text := urlCredentials.ReplaceAllString(property.Text, "://"+hidden+"@")

	// A harmless key can hold a secret too, if a stray backslash has joined the secret's line to its value.
	if property.Secret || IsSecret(property.Key) || swallowedSecret.MatchString(text) {
		text = hidden
	}
	return Setting{Name: property.Key, Value: text, Source: property.Origin.String()}
}

// publicProviderKey matches the keys of a config provider that hold no secret: its class, and what it may read.
var publicProviderKey = regexp.MustCompile(`\.(class|param\.allowed\.paths|param\.allowlist\.pattern)$`)

// IsSecret reports whether the value of a key must not be shown. That includes unknown keys, which may be the
// password of a plug-in.
func IsSecret(key string) bool {
	for _, row := range rows(new(Settings)) {
		if row.Key == "" {
			continue
		}
		// The key of the row may follow the prefix of a listener or a mechanism.
		if key == row.Key || strings.HasSuffix(key, "."+row.Key) {
			return row.isSecret()
		}
	}

	// Any other parameter of a config provider may be its own password.
	if source.IsProviderKey(key) {
		return key != "config.providers" && !publicProviderKey.MatchString(key)
	}
	return configs.BrokerSensitive(key)
}

// isSecret reports whether a row is for a password or a key. All PEM text counts, since some of it is a private key.
func (r row) isSecret() bool {
	return r.Value.kind == secretKind || r.Value.kind == pemKind || r.Key == TokenKey
}
