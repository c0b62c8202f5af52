// Package cmdtest has what the tests below cmd share: settings from a command line, nodes that run
// in the test's process, and data directories with a history.
package cmdtest

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/alecthomas/kong"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/config"
	"yakt/cmd/internal/security"
	"yakt/controller/image"
	"yakt/integration/harness"
	"yakt/records"
)

// SomeClusterID is a valid cluster id.
const SomeClusterID = "MkU3OEVBNTcwNTJENDM2Qk"

// ParseSettings returns the settings of a server, and the error with which it would refuse them. It
// writes a properties file if file has text.
func ParseSettings(t testing.TB, file string, args ...string) (config.Settings, error) {
	t.Helper()
	if file != "" {
		name := filepath.Join(t.TempDir(), "server.properties")
		if err := os.WriteFile(name, []byte(file), 0o600); err != nil {
			t.Fatal(err)
		}
		args = append(args, "--config", name)
	}
	flags := config.NewFlags()
	if _, err := kong.Must(&flags).Parse(args); err != nil {
		t.Fatal(err)
	}
	s, err := config.Load(flags)
	if err == nil {
		_, err = security.Load(s)
	}
	return s, err
}

// Settings is ParseSettings for valid input.
func Settings(t testing.TB, file string, args ...string) config.Settings {
	t.Helper()
	s, err := ParseSettings(t, file, args...)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// Security returns the security of valid settings.
func Security(t testing.TB, file string, args ...string) *security.Node {
	t.Helper()
	secure, err := security.Load(Settings(t, file, args...))
	if err != nil {
		t.Fatal(err)
	}
	return secure
}

// SettingsIn returns the default settings with a data directory.
func SettingsIn(dir string) config.Settings {
	s := config.Default()
	s.DataDir = dir
	return s
}

// WithAuthorizer turns on authorization, and lets anonymous clients do everything.
const WithAuthorizer = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n" +
	"super.users=User:ANONYMOUS\n"

// SecureFile returns the properties of a controller with client certificates.
func SecureFile(t *testing.T, ca *harness.CA) string {
	return strings.Join(append(ca.Stores(t, "controller"),
		"listener.security.protocol.map=CONTROLLER:SSL,SECURE:SSL",
		"ssl.client.auth=required",
		`ssl.principal.mapping.rules=RULE:^CN=([^,]+),.*$/$1/`,
		""), "\n")
}

// CheckRefused fails the test unless err contains all fragments.
func CheckRefused(t *testing.T, err error, fragments ...string) {
	t.Helper()
	if err == nil {
		t.Fatal("there is no error")
	}
	for _, fragment := range fragments {
		if !strings.Contains(err.Error(), fragment) {
			t.Errorf("the error lacks %q:\n%v", fragment, err)
		}
	}
}

// Execute runs a command, and prints its text.
func Execute(t testing.TB, c cli.Command, to io.Writer) error {
	return cli.Execute(t.Context(), c, to, to)
}

// DynamicStore is a dynamic config that replaces a key store.
const DynamicStore = "listener.name.controller.ssl.keystore.location"

// ImageWithConfigs returns an image with broker configs, each as "resource key value".
func ImageWithConfigs(all ...string) *image.Image {
	e := new(image.Image).Edit()
	for i, line := range all {
		w := strings.Split(line, " ")
		r := &records.Config{ResourceType: image.ConfigBroker, ResourceName: w[0], Name: w[1], Value: &w[2]}
		e.Replay(r, int64(i))
	}
	return e.Image()
}
