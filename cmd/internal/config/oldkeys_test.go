package config_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"yakt/cmd/internal/cmdtest"
	"yakt/cmd/internal/config"
)

// Ignoring one of these keys would drop the credentials with which elections read the brokers' logs.
func TestRemovedKeyStopsEvenANodeWithData(t *testing.T) {
	withData := t.TempDir()
	if err := os.Mkdir(filepath.Join(withData, "raft"), 0o700); err != nil {
		t.Fatal(err)
	}

	for line, newKey := range map[string]string{
		"yakt.sizes.listener.name=SSL":      config.BrokerClientListenerKey,
		"yakt.sizes.client.config=/c":       config.BrokerClientConfigKey,
		"yakt.sizes.allow.unverified=false": config.BrokerClientUnverifiedKey,
	} {
		oldKey, value, _ := strings.Cut(line, "=")
		for _, file := range []string{line, line + "\n" + newKey + "=" + value} {
			for _, dir := range []string{t.TempDir(), withData} {
				_, err := cmdtest.ParseSettings(t, file, "-d", dir)
				cmdtest.CheckRefused(t, err, oldKey+": no such key")
			}
		}
	}
}
