package configs

import (
	_ "embed"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// brokerTable has a line for each broker config of Apache Kafka 4.4.0. Its head explains the columns.
//
//go:embed brokers.txt
var brokerTable string

var brokerTypes, dynamic, brokerLists = parseBrokerTable()

// parseBrokerTable returns the type of each config, whether it takes effect without a restart, and
// the defaults of lists.
func parseBrokerTable() (types map[string]kmsg.ConfigType, dynamic map[string]bool, lists map[string]string) {
	types, dynamic, lists = map[string]kmsg.ConfigType{}, map[string]bool{}, map[string]string{}
	for line := range strings.Lines(brokerTable) {
		if column := strings.Fields(line); len(column) > 0 && column[0] != "#" {
			name := column[0]
			types[name], _ = kmsg.ParseConfigType(column[1])
			dynamic[name], lists[name] = column[2] == "dynamic", strings.Join(column[4:], "")
		}
	}
	return types, dynamic, lists
}

func parseNames(text string) map[string]bool {
	out := map[string]bool{}
	for _, name := range strings.Fields(text) {
		out[name] = true
	}
	return out
}

// BrokerType returns the type of a broker config, or 0 if the name is unknown. The config of a
// single listener has the type of the general one.
func BrokerType(name string) kmsg.ConfigType { return brokerTypes[withoutListener(name)] }

// BrokerSensitive reports whether responses must hide the value of a broker config. This includes
// unknown configs, because they can be the password of a plug-in.
func BrokerSensitive(name string) bool {
	t := BrokerType(name)
	return t == 0 || t == kmsg.ConfigTypePassword
}

// BrokerReadOnly reports whether a change takes effect only after a restart of the broker.
func BrokerReadOnly(name string) bool { return !dynamic[name] }

// withoutListener removes the prefix listener.name.<listener>. from the config of a single
// listener.
func withoutListener(name string) string {
	if rest, ok := strings.CutPrefix(name, "listener.name."); ok {
		if _, own, ok := strings.Cut(rest, "."); ok && own != "" {
			return own
		}
	}
	return name
}

// BrokerList returns the default of a list config, or false if the broker config is not a list.
func BrokerList(name string) (string, bool) {
	return brokerLists[name], brokerTypes[name] == list
}
