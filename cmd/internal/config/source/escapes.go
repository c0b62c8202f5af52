package source

// Kafka reads properties as ISO 8859-1, so an ä in a file that is saved as UTF-8 is Ã¤ to it. YAKt reads them in the same way.
// This file makes sure that such a misreading cannot cost a node its data directory, or a user the login.

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"yakt/records/properties"
)

// exactEndings has the endings of the keys for paths, principals and secrets. Such a key may have any prefix.
var exactEndings = []string{
	"log.dir", "log.dirs", ".location",
	"super.users", "yakt.controller.principals", "ssl.principal.mapping.rules",
	"password", "secret", "delegation.token.secret.key", "sasl.jaas.config",
}

// needsEscapes reports whether a key's value is refused unless it has \uXXXX for each character outside ASCII.
func needsEscapes(key string) bool {
	isForTokens := strings.Contains(key, "sasl.oauthbearer.")
	return isForTokens || slices.ContainsFunc(exactEndings, func(ending string) bool { return strings.HasSuffix(key, ending) })
}

// keysWithRawBytes returns the keys of a valid properties file whose values depend on its encoding.
func keysWithRawBytes(content []byte) map[string]bool {
	content = bytes.TrimPrefix(content, []byte("\uFEFF")) // To Kafka, a byte order mark says nothing about the encoding.

	// The encoding changes neither the lines nor the mistakes, so both lists have the same length.
	inLatin1, _ := properties.Parse(content, properties.Latin1)
	inUTF8, _ := properties.Parse(content, properties.UTF8)

	keys := map[string]bool{}
	for i, property := range inLatin1 {
		keys[property.Key] = property.Value != inUTF8[i].Value
	}
	return keys
}

// warnOfRawBytes adds a warning for each value with bytes outside ASCII that Check does not refuse.
func (l *List) warnOfRawBytes() {
	for _, v := range l.Values() {
		if v.HasRawBytes && !needsEscapes(v.Key) {
			l.warn("%s", describeRawBytes(v))
		}
	}
}

// describeRawBytes says what is wrong with a value, without quoting it.
func describeRawBytes(v Value) string {
	return fmt.Sprintf(`%v: %s has characters outside ASCII, which Kafka reads as ISO 8859-1 and not as UTF-8; `+
		`write each as \uXXXX, such as \u00e4 for ä, or \u00c3\u00a4 for what Kafka makes of an ä in UTF-8`, v.Origin, v.Key)
}
