package config_test

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"yakt/cmd/internal/cmdtest"
	"yakt/cmd/internal/config"
	"yakt/controller/image"
)

const (
	oldBrokerClientKeys = "yakt.sizes.listener.name=ssl\nyakt.sizes.client.config=/c\nyakt.sizes.allow.unverified=TRUE\n"
	newBrokerClientKeys = "yakt.broker.client.listener.name=SSL\nyakt.broker.client.config=/c\nyakt.broker.client.allow.unverified=true\n"
)

func TestOldAndNewKeysOfTheBrokerClientMeanTheSame(t *testing.T) {
	withNewKeys := cmdtest.Settings(t, newBrokerClientKeys)
	for _, file := range []string{oldBrokerClientKeys, newBrokerClientKeys, oldBrokerClientKeys + newBrokerClientKeys} {
		s := cmdtest.Settings(t, file)
		if s.BrokerClientListener != "SSL" || s.BrokerClientConfig != "/c" || !s.BrokerClientUnverified || len(s.Ignored) > 0 {
			t.Errorf("%q gives %+v", file, s)
		}
		if !maps.Equal(s.Common(new(image.Image)), withNewKeys.Common(new(image.Image))) {
			t.Errorf("a controller with %q would differ from one with the new keys", file)
		}

		var shown []string
		for _, setting := range s.Effective(config.NewFlags()) {
			if strings.HasPrefix(setting.Name, "yakt.sizes.") || strings.HasPrefix(setting.Name, "yakt.broker.client.") {
				shown = append(shown, setting.Name+"="+setting.Value)
			}
		}
		if want := strings.Fields(file); !slices.Equal(slices.Sorted(slices.Values(shown)), slices.Sorted(slices.Values(want))) {
			t.Errorf("`yakt config` shows %q, want %q", shown, want)
		}
	}
}

func TestConflictBetweenOldAndNewKeyIsRefused(t *testing.T) {
	for line, newKey := range map[string]string{
		"yakt.sizes.listener.name=OTHER":    config.BrokerClientListenerKey,
		"yakt.sizes.client.config=/d":       config.BrokerClientConfigKey,
		"yakt.sizes.allow.unverified=false": config.BrokerClientUnverifiedKey,
	} {
		oldKey, _, _ := strings.Cut(line, "=")
		_, err := cmdtest.ParseSettings(t, newBrokerClientKeys+line)
		cmdtest.CheckRefused(t, err, oldKey, newKey)
	}
}
