package config

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"yakt/cmd/internal/config/source"
)

// Kafka reads properties as ISO 8859-1, so an ä in a UTF-8 file is Ã¤ to it. Nodes may also have
// been set up under the reading as UTF-8. Where the two differ:
//
//	paths              the one that exists, or else UTF-8
//	principals         both
//	names and rules    UTF-8, because certificates and tokens have the real characters
//	secrets            Kafka's; package security accepts and tries the other one too
//	all others         Kafka's

const metaFile = "meta.properties"

// Values are the properties with their origins and both readings. The zero value has none.
type Values struct {
	All      []source.Value // by key; Text is the reading in effect
	Warnings []string       // each is a whole message, with its remedy

	list *source.List
}

// NewValues chooses the reading of each value.
func NewValues(list *source.List) Values {
	all := Values{All: list.Values(), Warnings: slices.Clone(list.Warnings), list: list}
	for i, v := range all.All {
		if v.Text == v.UTF8 {
			continue
		}
		var effect string
		all.All[i].Text, effect = chooseReading(v)
		all.Warnings = append(all.Warnings, fmt.Sprintf("%v: %s has characters outside ASCII, which Kafka reads "+
			`as ISO 8859-1 and not as UTF-8; %s. Write them as \uXXXX to leave no doubt`, v.Origin, v.Key, effect))
	}
	return all
}

// chooseReading returns the text of a value whose readings differ, and what that means.
func chooseReading(v source.Value) (text, effect string) {
	ends := func(endings ...string) bool {
		return slices.ContainsFunc(endings, func(ending string) bool { return strings.HasSuffix(v.Key, ending) })
	}
	isUTF8 := !strings.ContainsRune(v.UTF8, '\uFFFD')
	useUTF8 := false
	switch {
	case v.Key == superUsersKey, v.Key == ControllersKey:
		return v.Text + ";" + v.UTF8, "both readings count"
	case ends(secretEndings...):
		return v.Text, "both readings work"
	case ends("log.dir", "log.dirs", ".location"):
		kafka, other := existenceRank(v.Text), existenceRank(v.UTF8)
		useUTF8 = other > kafka || other == kafka && isUTF8
	case ends("ssl.principal.mapping.rules"), strings.Contains(v.Key, "sasl.oauthbearer."):
		useUTF8 = isUTF8
	}
	if useUTF8 {
		return v.UTF8, "the reading as UTF-8 applies"
	}
	return v.Text, "Kafka's reading applies"
}

// existenceRank ranks the first path of a list by how much of it exists. A directory in which a node has
// run ranks highest, and above one that Apache's controller has left behind.
func existenceRank(list string) int {
	first, _, _ := strings.Cut(list, ",")
	path := strings.Trim(first, " \t")
	exists := func(path string) bool {
		_, err := os.Stat(path)
		return !os.IsNotExist(err) // without permission, the start fails with that cause
	}
	for i, sign := range []string{"raft", metaFile} {
		if _, err := os.Stat(filepath.Join(path, sign)); err == nil {
			return 2 - i
		}
	}
	missing := 0
	for ; !exists(path) && path != filepath.Dir(path); path = filepath.Dir(path) {
		missing++
	}
	return -missing
}

// Properties returns the values in effect, by key.
func (v Values) Properties() map[string]string {
	all := map[string]string{}
	for _, value := range v.All {
		all[value.Key] = value.Text
	}
	return all
}

// InUTF8 returns Properties with the other reading of each secret.
func (v Values) InUTF8() map[string]string {
	all := v.Properties()
	for _, value := range v.All {
		for _, ending := range secretEndings {
			if strings.HasSuffix(value.Key, ending) {
				all[value.Key] = value.UTF8
			}
		}
	}
	return all
}

var secretEndings = []string{"password", "secret", TokenKey, "sasl.jaas.config"}

// secretKeys returns the keys whose values must not be shown, whatever their names.
func (v Values) secretKeys() map[string]bool {
	keys := map[string]bool{}
	for _, value := range v.All {
		if value.Secret {
			keys[value.Key] = true
		}
	}
	return keys
}

// Origin returns the place that sets a key.
func (v Values) Origin(key string) (source.Origin, bool) {
	if i := slices.IndexFunc(v.All, func(value source.Value) bool { return value.Key == key }); i >= 0 {
		return v.All[i].Origin, true
	}
	return source.Origin{}, false
}

// Mask replaces the secrets from config providers in an error.
func (v Values) Mask(err error) error {
	if v.list == nil {
		return err
	}
	return v.list.Mask(err)
}
