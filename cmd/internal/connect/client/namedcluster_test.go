package client_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"yakt/cmd/internal/cmdtest"
	"yakt/cmd/internal/connect/client"
	"yakt/integration/harness"
)

// runInCluster starts the only controller of a cluster, and returns its address once it lists itself.
func runInCluster(t *testing.T, id string, args ...string) string {
	settings := cmdtest.Settings(t, "", append(args, "--cluster-id", id)...)
	settings.DataDir = t.TempDir()
	_, addr := cmdtest.RunNode(t, settings)
	harness.Eventually(t, time.Minute, "the controller is registered", func() error {
		controllers, err := new(client.Client).Controllers(t.Context(), addr)
		if err == nil && len(controllers) == 0 {
			return errors.New("it lists none")
		}
		return err
	})
	return addr
}

func TestChangeNeverReachesTheDefaultServerOfAnotherCluster(t *testing.T) {
	ours, clone, other := runInCluster(t, "ours"), runInCluster(t, "ours"), runInCluster(t, "other")
	stopped := harness.FreeAddr(t)
	unreachable := harness.FreeAddr(t)
	forwarded := runInCluster(t, "remote", "--advertise", unreachable)
	byName := func(addr string) string { return strings.Replace(addr, "127.0.0.1", "localhost", 1) }

	// This controller tells a caller without ACLs only the id of its cluster.
	settings := cmdtest.Settings(t, "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer")
	settings.DataDir = t.TempDir()
	_, guarded := cmdtest.RunNode(t, settings)

	for _, test := range []struct {
		server, named string
		isRefused     bool
	}{
		{ours, "", false},
		{ours, stopped + ", CONTROLLER://" + ours, false},
		{stopped, byName(stopped), false},
		{byName(ours), stopped + "," + ours, false}, // Only the controller's answer shows that these are the same.
		{byName(guarded), guarded, false},
		{forwarded, unreachable, false},
		{ours, other, true},
		{ours, clone, true},
		{ours, guarded, true},
		{ours, stopped, true},
		{stopped, ours, true},
	} {
		flags := client.Flags{CommandConfig: writeProperties(t, "security.protocol=PLAINTEXT\nbootstrap.controllers="+test.named)}
		if _, err := flags.WithDefaultServer(test.server).Client(); (err != nil) != test.isRefused {
			t.Errorf("%+v: got %v", test, err)
		}
	}

	flags := client.Flags{CommandConfig: writeProperties(t, "bootstrap.controllers="+other)}
	t.Setenv("YAKT_SERVER", ours)
	for _, allowed := range []client.Flags{flags.WithDefaultServer(ours).ReadOnly(), flags.OrLocal()} {
		if c, err := allowed.Client(); err != nil || c.Servers[0] != ours {
			t.Errorf("%+v: got %+v, %v", allowed, c, err)
		}
	}
}

func TestCommandConfigComesFromTheFlagThenTheVariable(t *testing.T) {
	t.Setenv("YAKT_COMMAND_CONFIG", writeProperties(t, "security.protocol=SSL"))
	if c, err := (client.Flags{}).Client(); err != nil || c.TLS == nil {
		t.Errorf("want the variable's TLS, got %+v, %v", c, err)
	}
	if c, err := (client.Flags{CommandConfig: writeProperties(t, "")}).Client(); err != nil || c.TLS != nil {
		t.Errorf("want the flag's plain text, got %+v, %v", c, err)
	}

	t.Setenv("YAKT_COMMAND_CONFIG", "missing.properties")
	_, err := client.Flags{}.Client()
	cmdtest.CheckRefused(t, err, "YAKT_COMMAND_CONFIG")
}
