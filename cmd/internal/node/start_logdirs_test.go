package node_test

import (
	"os"
	"testing"

	"yakt/cmd/internal/cmdtest"
	"yakt/cmd/internal/config"
	"yakt/cmd/internal/node"
)

func TestNodeDoesNotStartWithAWrongFileForSizes(t *testing.T) {
	t.Parallel()
	s := cmdtest.SettingsIn(t.TempDir())
	s.Addr, s.BrokerClientListener, s.BrokerClientConfig = "127.0.0.1:0", "INTERNAL", "/nowhere/sizes.properties"
	_, err := node.Start(t.Context(), s, node.Options{})
	cmdtest.CheckRefused(t, err, config.BrokerClientConfigKey, s.BrokerClientConfig)
	if left, err := os.ReadDir(s.DataDir); len(left) > 0 || err != nil {
		t.Errorf("the data directory has %v: %v", left, err)
	}
}
