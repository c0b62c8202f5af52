package config

// Kafka reads properties as ISO 8859-1, so an ä in a UTF-8 file is Ã¤ to it. Nodes of YAKt may also have been set up
// when it read them as UTF-8. So a value with characters outside ASCII has two readings, and the wrong one would cost a
// node its data directory, or a user the login. This file chooses between them:
//
//	paths              the one that exists, or else UTF-8
//	principals         both
//	names and rules    UTF-8, because certificates and tokens have the real characters
//	secrets            Kafka's; package security accepts and tries the other one too
//	all others         Kafka's

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"yakt/cmd/internal/config/source"
)

var (
	// secretEndings has the endings of the keys whose values are secrets. Such a key may have any prefix.
	secretEndings = []string{"password", "secret", TokenKey, "sasl.jaas.config"}
	// pathEndings has the endings of the keys whose values are paths.
	pathEndings = []string{"log.dir", "log.dirs", ".location"}
)

// Values are the properties with their origins and both readings. The zero value has none.
type Values struct {
	// All has the properties in the order of their keys. The Text of each is the reading in effect.
	All []source.Value
	// Warnings has what is doubtful about the properties. Each is a whole message, with its remedy.
	Warnings []string

	// list is where the properties come from. It knows the secrets that Mask has to replace.
	list *source.List
}

// NewValues chooses the reading of each value, and adds a warning for each whose readings differ.
func NewValues(list *source.List) Values {
	values := Values{All: list.Values(), Warnings: slices.Clone(list.Warnings), list: list}
	for i, property := range values.All {
		if property.Text == property.UTF8 {
			continue
		}

		text, effect := chooseReading(property)
		values.All[i].Text = text

		warning := fmt.Sprintf("%v: %s has characters outside ASCII, which Kafka reads "+
			`as ISO 8859-1 and not as UTF-8; %s. Write them as \uXXXX to leave no doubt`,
			property.Origin, property.Key, effect)
		values.Warnings = append(values.Warnings, warning)
	}
	return values
}

// chooseReading returns the text to use for a property whose readings differ, and the words for that in the warning.
func chooseReading(property source.Value) (text, effect string) {
	switch {
	case property.Key == superUsersKey, property.Key == ControllersKey:
		// A semicolon separates principals.
		return property.Text + ";" + property.UTF8, "YAKt accepts these principals in either encoding"
	case hasAnySuffix(property.Key, secretEndings):
		return property.Text, "YAKt accepts this secret in either encoding"
	case prefersUTF8(property):
		return property.UTF8, "YAKt reads this value as UTF-8"
	default:
		return property.Text, "YAKt reads this value as Kafka does"
	}
}

// prefersUTF8 reports whether a property is a path, a name or a rule for which the reading as UTF-8 is the better one.
func prefersUTF8(property source.Value) bool {
	// Bytes that are no UTF-8 have been read as the replacement character.
	isValidUTF8 := !strings.ContainsRune(property.UTF8, '\uFFFD')

	if hasAnySuffix(property.Key, pathEndings) {
		kafkaRank := existenceRank(property.Text)
		utf8Rank := existenceRank(property.UTF8)
		if utf8Rank == kafkaRank {
			return isValidUTF8
		}
		return utf8Rank > kafkaRank
	}

	isForCertificates := strings.HasSuffix(property.Key, "ssl.principal.mapping.rules")
	isForTokens := strings.Contains(property.Key, "sasl.oauthbearer.")
	return (isForCertificates || isForTokens) && isValidUTF8
}

func hasAnySuffix(key string, endings []string) bool {
	return slices.ContainsFunc(endings, func(ending string) bool { return strings.HasSuffix(key, ending) })
}

// These are the highest results of existenceRank. Any other path that exists has rank 0.
const (
	// rankYaktDir is for a directory in which a node of YAKt has run.
	rankYaktDir = 2
	// rankApacheDir is for a directory that Apache's controller has left behind.
	rankApacheDir = 1
)

// existenceRank ranks the first path of a list by how much of it exists. A data directory ranks highest. A path that does
// not exist has a negative rank, which is lower the more of its elements are missing.
func existenceRank(paths string) int {
	first, _, _ := strings.Cut(paths, ",")
	path := strings.Trim(first, " \t")

	if _, err := os.Stat(filepath.Join(path, databaseDir)); err == nil {
		return rankYaktDir
	}
	if _, err := os.Stat(filepath.Join(path, metaFile)); err == nil {
		return rankApacheDir
	}

	missingElements := 0
	for isMissing(path) && path != filepath.Dir(path) {
		missingElements++
		path = filepath.Dir(path)
	}
	return -missingElements
}

// isMissing reports whether a path is known not to exist. One that the node has no permission for counts as existing, so
// that the start fails with that cause.
func isMissing(path string) bool {
	_, err := os.Stat(path)
	return os.IsNotExist(err)
}

// Properties returns the values in effect, by key.
func (v Values) Properties() map[string]string {
	properties := map[string]string{}
	for _, property := range v.All {
		properties[property.Key] = property.Text
	}
	return properties
}

// InUTF8 returns the same as Properties, but with each secret in its reading as UTF-8.
func (v Values) InUTF8() map[string]string {
	properties := v.Properties()
	for _, property := range v.All {
		if hasAnySuffix(property.Key, secretEndings) {
			properties[property.Key] = property.UTF8
		}
	}
	return properties
}

// secretKeys returns the keys whose values came through a config provider or from a JAAS file. Those must not be shown,
// whatever the names of the keys are.
func (v Values) secretKeys() map[string]bool {
	keys := map[string]bool{}
	for _, property := range v.All {
		if property.Secret {
			keys[property.Key] = true
		}
	}
	return keys
}

// Origin returns the place that sets a key, or false if the key is not set.
func (v Values) Origin(key string) (source.Origin, bool) {
	for _, property := range v.All {
		if property.Key == key {
			return property.Origin, true
		}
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
