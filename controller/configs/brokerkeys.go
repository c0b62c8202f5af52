package configs

// This file recognizes the keys of dynamic broker configs that no broker applies. Brokers accept any unknown key, because
// it can belong to a plug-in. So an unknown key only counts if it is evidently meant as one of Kafka's own.

import (
	"fmt"
	"strings"
)

// CheckBrokerKey returns a sentence that explains why brokers ignore a stored config with this key, or "" if they may
// apply it. allBrokers says that it is stored as the default for all of them.
func CheckBrokerKey(name string, allBrokers bool) string {
	generalName := withoutListener(name)
	listenerPrefix := strings.TrimSuffix(name, generalName)
	isKnown := brokerTypes[generalName] != 0

	switch {
	case listenerPrefix != strings.ToLower(listenerPrefix):
		return "Brokers look for the name of a listener in lower case; use " + Quote(strings.ToLower(listenerPrefix)+generalName) + "."
	case (isKnown && listenerPrefix == "" && !dynamic[name]) || isYaktKey(name):
		return "This config cannot change at run time; " + whereToSetStatic(name)
	case allBrokers && isPerBroker(name):
		return "This config cannot be a default for all brokers; set it for each broker by its id."
	case isKnown:
		return ""
	case kafkaLogger.MatchString(name):
		return "This is a logger, and not a config; " + howToSetLogger
	}

	if def, ok := Topic(name); ok {
		if len(def.Synonyms) == 0 {
			return "This is a topic config, which brokers ignore; set it on each topic."
		}
		return fmt.Sprintf("This is a topic config, which brokers ignore; use %s for the default of all topics.", def.Synonyms[0].Name)
	}
	if _, ok := Group(name); ok {
		return "This is a group config, which brokers ignore; set it on each group."
	}
	if meant := similarBrokerKey(generalName); meant != "" {
		return "Kafka has no such config; check whether you mean " + Quote(listenerPrefix+meant) + "."
	}
	return ""
}

// separatorsToDots undoes the spelling of keys in environment variables and flags.
var separatorsToDots = strings.NewReplacer("_", ".", "-", ".")

// similarBrokerKey returns the broker config from which a name differs only in case, separators and one typo, or "".
func similarBrokerKey(name string) string {
	name = separatorsToDots.Replace(strings.ToLower(name))
	if brokerTypes[name] != 0 {
		return name
	}

	similar := ""
	for known := range brokerTypes {
		// The smallest one wins, so that the result does not depend on the order of the map.
		if differByOneTypo(name, known) && (similar == "" || known < similar) {
			similar = known
		}
	}
	return similar
}

// differByOneTypo reports whether at most one character is missing, added or replaced, or two neighbors are swapped.
func differByOneTypo(a, b string) bool {
	for a != "" && b != "" && a[0] == b[0] {
		a, b = a[1:], b[1:]
	}
	for a != "" && b != "" && a[len(a)-1] == b[len(b)-1] {
		a, b = a[:len(a)-1], b[:len(b)-1]
	}
	isSwap := len(a) == 2 && len(b) == 2 && a[0] == b[1] && a[1] == b[0]
	return isSwap || len(a) <= 1 && len(b) <= 1
}
