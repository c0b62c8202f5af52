package config

import "yakt/controller/configs"

// Public reports whether the value of a key is no secret. That of an unknown key may be one.
func Public(key string) bool {
	if configs.BrokerType(key) != 0 {
		return !configs.BrokerSensitive(key)
	}
	for row := range rows(new(Settings)) {
		if row.Key == key {
			return row.Value.kind != "secret"
		}
	}
	return false
}
