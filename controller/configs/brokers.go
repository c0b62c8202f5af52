package configs

// This file answers what the table brokers.txt knows about a broker config: its type, whether it is secret, and
// whether it is dynamic, which means that it can change while the broker runs (KIP-226). dynamic.go checks the values.

import (
	_ "embed"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// brokerTable has a line for each broker config of Apache Kafka 4.4.0. Its head explains the columns.
//
//go:embed brokers.txt
var brokerTable string

// The columns of brokerTable that this package reads. Column 3 is for a test of the node's settings.
const (
	nameColumn        = 0
	typeColumn        = 1
	dynamicColumn     = 2
	listDefaultColumn = 4
)

// These maps have the columns of brokerTable, by the name of the config. brokerTypes has its type, dynamic says
// whether a change takes effect without a restart, and brokerListDefaults has the default if the config is a list.
var brokerTypes, dynamic, brokerListDefaults = parseBrokerTable()

// parseBrokerTable returns the type of each config, whether it takes effect without a restart, and
// the defaults of lists.
func parseBrokerTable() (types map[string]kmsg.ConfigType, isDynamic map[string]bool, listDefaults map[string]string) {
	types = map[string]kmsg.ConfigType{}
	isDynamic = map[string]bool{}
	listDefaults = map[string]string{}

	for line := range strings.Lines(brokerTable) {
		columns := strings.Fields(line)
		if len(columns) == 0 || columns[0] == "#" {
			continue
		}

		name := columns[nameColumn]
		types[name], _ = kmsg.ParseConfigType(columns[typeColumn])
		isDynamic[name] = columns[dynamicColumn] == "dynamic"
		listDefaults[name] = strings.Join(columns[listDefaultColumn:], "") // Most lines lack this column.
	}
	return types, isDynamic, listDefaults
}

// BrokerType returns the type of a broker config, or 0 if the name is unknown. The config of a
// single listener has the type of the general one.
func BrokerType(name string) kmsg.ConfigType { return brokerTypes[withoutListener(name)] }

// BrokerSensitive reports whether responses must hide the value of a broker config. This includes
// unknown configs, because they can be the password of a plug-in.
func BrokerSensitive(name string) bool {
	configType := BrokerType(name)
	unknown := configType == 0
	return unknown || configType == kmsg.ConfigTypePassword
}

// BrokerReadOnly reports whether a change takes effect only after a restart of the broker.
func BrokerReadOnly(name string) bool { return !dynamic[name] }

// withoutListener removes the prefix listener.name.<listener>. from the config of a single
// listener. It returns any other name as it is.
func withoutListener(name string) string {
	rest, ok := strings.CutPrefix(name, "listener.name.")
	if !ok {
		return name
	}

	_, generalName, ok := strings.Cut(rest, ".")
	if !ok || generalName == "" {
		return name
	}
	return generalName
}

// BrokerList returns the default of a list config, or false if the broker config is not a list.
func BrokerList(name string) (string, bool) {
	return brokerListDefaults[name], brokerTypes[name] == list
}
