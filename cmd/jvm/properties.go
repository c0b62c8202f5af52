package jvm

// This file writes Java's properties files.

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"yakt/records/properties"
)

// PropertiesText returns a file from which Java reads exactly these keys and values.
func PropertiesText(values map[string]string) string {
	var text strings.Builder
	for _, key := range slices.Sorted(maps.Keys(values)) {
		value := properties.Escape(values[key], "")
		if strings.HasPrefix(value, " ") {
			value = `\` + value
		}
		fmt.Fprintf(&text, "%s=%s\n", properties.Escape(key, " =:#!"), value)
	}
	return text.String()
}
