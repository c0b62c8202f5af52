package query

// This file translates between the plain numbers of Kafka's configs, and times and sizes such as 7d and 1GiB.

import (
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/configs"
	"yakt/controller/image"
	"yakt/records/text/printed"
)

var (
	// timeUnits has the unit of a config for a time, by the last word of its name.
	timeUnits = map[string]time.Duration{"ms": time.Millisecond, "seconds": time.Second, "minutes": time.Minute, "hours": time.Hour}
	// sizeConfigName matches the configs that count bytes, or bytes a second. Other names with "size" count threads or members.
	sizeConfigName = regexp.MustCompile(`\.bytes\b|\.(buffer\.size|receive\.size|throttled\.rate)$`)
	// numberWithUnit matches the beginning of a value such as 1.5GiB or 1h30m.
	numberWithUnit = regexp.MustCompile(`^\d[\d.]* ?[A-Za-z]`)
	// numericTypes are the types of the configs that can have a unit.
	numericTypes = []kmsg.ConfigType{kmsg.ConfigTypeShort, kmsg.ConfigTypeInt, kmsg.ConfigTypeLong, kmsg.ConfigTypeDouble}
)

// configTypeOf returns the type of a topic's or a broker's config, or 0 if Kafka does not know it.
func configTypeOf(kind int8, name string) kmsg.ConfigType {
	if kind == image.ConfigBroker {
		return configs.BrokerType(name)
	}
	if def, isKnown := configs.Topic(name); isKnown {
		return def.Type
	}
	return 0
}

// configUnitOf says what a config counts. A plug-in's config has no unit, whatever its name: it may read 7d by itself.
func configUnitOf(kind int8, name string) (timeUnit time.Duration, isSize bool) {
	if !slices.Contains(numericTypes, configTypeOf(kind, name)) {
		return 0, false
	}
	lastWord := name[strings.LastIndex(name, ".")+1:]
	return timeUnits[lastWord], sizeConfigName.MatchString(name)
}

// ConfigWithoutUnit converts a time or a size, such as 7d or 1GiB, to the number that Kafka expects in a config. It returns
// any other value as it is. kind is image.ConfigTopic or image.ConfigBroker.
func ConfigWithoutUnit(kind int8, name, value string) (string, error) {
	timeUnit, isSize := configUnitOf(kind, name)
	if timeUnit == 0 && !isSize || !numberWithUnit.MatchString(value) {
		return value, nil
	}

	// A floating-point number such as 1e6 has a letter too.
	def := configs.Def{Type: configTypeOf(kind, name)}
	if _, isNumber := def.Parse(value); isNumber {
		return value, nil
	}

	if isSize {
		bytes, err := printed.ParseBytes(value)
		return fmt.Sprint(bytes), err
	}
	duration, err := printed.ParseDuration(value)
	if err != nil {
		return "", fmt.Errorf("%.40q is not a time; give a whole number, or write it like 500ms, 1h30m or 7d", value)
	}
	if duration%timeUnit != 0 {
		return "", fmt.Errorf("%.40q is not a multiple of %s; round it", value, printed.Duration(timeUnit))
	}
	return fmt.Sprint(int64(duration / timeUnit)), nil
}

// ConfigInWords returns the value of a config for people, such as "7 days" or "10 MB per second". It returns "" unless
// that is a time or a size.
func ConfigInWords(kind int8, name, value string) string {
	timeUnit, isSize := configUnitOf(kind, name)
	isRate := strings.HasSuffix(name, ".rate") || strings.HasSuffix(name, ".per.second")
	number, err := strconv.ParseInt(configs.Trim(value), 10, 64)
	switch {
	case err != nil || number < 0:
		return ""
	case isSize && isRate:
		return printed.ExactBytes(number) + " per second"
	case isSize:
		return printed.ExactBytes(number)
	case timeUnit == 0 || number > math.MaxInt64/int64(timeUnit):
		return ""
	}
	return printed.TimeInWords(time.Duration(number) * timeUnit)
}
