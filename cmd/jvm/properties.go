package jvm

// This file writes Java's properties files.

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode/utf16"
)

// PropertiesText returns a file from which Java reads exactly these keys and values.
func PropertiesText(values map[string]string) string {
	var text strings.Builder
	for _, key := range slices.Sorted(maps.Keys(values)) {
		value := escape(values[key], "")
		if strings.HasPrefix(value, " ") {
			value = `\` + value
		}
		fmt.Fprintf(&text, "%s=%s\n", escape(key, " =:#!"), value)
	}
	return text.String()
}

// escape leaves only printable ASCII in a text, because Kafka reads its files as ISO 8859-1. special has further characters
// that need a backslash.
func escape(text, special string) string {
	var escaped strings.Builder
	for _, unit := range utf16.Encode([]rune(text)) {
		switch char := rune(unit); {
		case char < ' ' || char > '~':
			fmt.Fprintf(&escaped, `\u%04x`, unit)
		case char == '\\' || strings.ContainsRune(special, char):
			escaped.WriteString(`\` + string(char))
		default:
			escaped.WriteRune(char)
		}
	}
	return escaped.String()
}
