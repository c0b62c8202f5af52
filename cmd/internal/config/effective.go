package config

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

// A Setting is one line of `yakt config`.
type Setting struct {
	Name   string `json:"name"`  // the key, or the flag if there is none
	Value  string `json:"value"` // secrets are hidden
	Source string `json:"source"`
}

// Effective returns the settings that apply: those of the table, and then the other keys.
func (s *Settings) Effective(f Flags) (all []Setting) {
	byFlag := map[string]string{}
	for row, text := range f.given(new(Settings)) {
		if earlier, ok := byFlag[row.Flag]; ok {
			text = earlier + " " + text
		}
		byFlag[row.Flag] = text
	}
	// These flags have no key of their own, but the properties can decide their values.
	derived := map[string]string{
		"data-dir": s.DataDir, "addr": s.Addr, "advertise": s.ownAddr(), "listener-name": s.ListenerName,
		"cluster-id": s.ClusterID,
	}
	values := map[string]source.Value{}
	for _, v := range s.Values.All {
		if !slices.Contains(s.Ignored, v.Key) {
			values[v.Key] = v
		}
	}
	for _, row := range rows(new(Settings)) {
		_, flag, _ := row.flag()
		one := Setting{Name: cmp.Or(row.Key, "--"+flag), Value: row.Default, Source: "default"}
		v, inFile := values[row.Key]
		delete(values, row.Key)
		switch text, given := byFlag[row.Flag]; {
		case given && flag == "add-scram":
			one.Value, one.Source = hidden, "--"+flag
		case given:
			one.Value, one.Source = text, "--"+flag
		case inFile:
			one = settingOf(v)
		case row.Key == "node.id" && s.brokerID >= 0:
			one.Value, one.Source = strconv.Itoa(int(s.NodeID)), "broker.id"
		case derived[flag] != "" && derived[flag] != row.Default:
			one.Value, one.Source = derived[flag], "other settings"
			for _, v := range s.Values.All { // a part of a secret is secret
				overlap := strings.Contains(v.Text, one.Value) || strings.Contains(one.Value, v.Text)
				if v.Secret && v.Text != "" && overlap {
					one.Value = hidden
				}
			}
		case row.Default == "" || row.Key == "broker.id":
			continue
		}
		all = append(all, one)
	}
	for _, key := range slices.Sorted(maps.Keys(values)) {
		if values[key].Text != "" {
			all = append(all, settingOf(values[key]))
		}
	}
	return all
}

const hidden = "(hidden)"

// urlCredentials matches the user and the password in a URL.
var urlCredentials = regexp.MustCompile(`://[^/\s]*@`)

func settingOf(v source.Value) Setting {
	text := urlCredentials.ReplaceAllString(v.Text, "://"+hidden+"@")
	if v.Secret || IsSecret(v.Key) || swallowedSecret.MatchString(text) {
		text = hidden
	}
	return Setting{v.Key, text, v.Origin.String()}
}

// IsSecret reports whether the value of a key must not be shown. That includes unknown keys.
func IsSecret(key string) bool {
	for _, row := range rows(new(Settings)) {
		if row.Key != "" && (key == row.Key || strings.HasSuffix(key, "."+row.Key)) {
			return row.Value.kind == "secret" || row.Value.kind == "PEM text" || row.Key == TokenKey
		}
	}
	if source.IsProviderKey(key) { // another parameter may be a provider's own password
		return key != "config.providers" && !providerSetup.MatchString(key)
	}
	return configs.BrokerSensitive(key)
}

var providerSetup = regexp.MustCompile(`\.(class|param\.allowed\.paths|param\.allowlist\.pattern)$`)
