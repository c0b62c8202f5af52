// Package cmdtest has what the tests below cmd share: settings from a command line, nodes that run
// in the test's process, and data directories with a history.
//
//	settings.go  settings, commands and their errors
//	nodes.go     running nodes, and changes of their metadata
//	stopped.go   the directories that nodes leave behind, and copies of their logs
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
	"yakt/cmd/internal/connect/security"
	"yakt/controller/image"
	"yakt/integration/harness"
	"yakt/records"
)

// SomeClusterID is a valid cluster id.
const SomeClusterID = "MkU3OEVBNTcwNTJENDM2Qk"

// ParseSettings returns the settings that a server gets from the text of a properties file and from its arguments, and
// the error with which it would refuse them. If the text is empty, the server gets no file.
func ParseSettings(t testing.TB, properties string, args ...string) (config.Settings, error) {
	t.Helper()
	if properties != "" {
		path := filepath.Join(t.TempDir(), "server.properties")
		if err := os.WriteFile(path, []byte(properties), 0o600); err != nil {
			t.Fatal(err)
		}
		args = append(args, "--config", path)
	}

	flags := config.NewFlags()
	if _, err := kong.Must(&flags).Parse(args); err != nil {
		t.Fatal(err)
	}

	// Mistakes in TLS and SASL show only when their stores and login modules are loaded.
	s, err := config.Load(flags)
	if err != nil {
		return s, err
	}
	secure, err := security.Load(s)
	if err != nil {
		return s, err
	}
	return s, secure.CheckControllers()
}

// Settings is like ParseSettings, but fails the test if the server would refuse the settings.
func Settings(t testing.TB, properties string, args ...string) config.Settings {
	t.Helper()
	s, err := ParseSettings(t, properties, args...)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// Security returns the TLS and SASL that a node loads from these settings, which must be valid.
func Security(t testing.TB, properties string, args ...string) *security.Node {
	t.Helper()
	secure, err := security.Load(Settings(t, properties, args...))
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

// WithAuthorizer has the properties that turn on authorization, and let anonymous clients do everything.
const WithAuthorizer = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n" +
	"super.users=User:ANONYMOUS\n"

// SecureFile returns the properties of a controller that demands client certificates from this CA. The principal of
// a certificate is its common name. The text ends with a line break, so that a test can append more.
func SecureFile(t *testing.T, ca *harness.CA) string {
	lines := append(ca.Stores(t, "controller"),
		"listener.security.protocol.map=CONTROLLER:SSL,SECURE:SSL",
		"ssl.client.auth=required",
		`ssl.principal.mapping.rules=RULE:^CN=([^,]+),.*$/$1/`,
	)
	return strings.Join(lines, "\n") + "\n"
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

// Execute runs a command. Both its standard output and its standard error go to out.
func Execute(t testing.TB, command cli.Command, out io.Writer) error {
	return cli.Execute(t.Context(), command, out, out, cli.Verbatim)
}

// DynamicStore is the key of a dynamic config that replaces the key store of the controller listener.
const DynamicStore = "listener.name.controller.ssl.keystore.location"

// ImageWithConfigs returns an image that has only dynamic broker configs. Each is given as "resource key value", where
// the resource is a node id, or is empty for the default of the cluster.
func ImageWithConfigs(configs ...string) *image.Image {
	editor := new(image.Image).Edit()
	for offset, line := range configs {
		words := strings.Split(line, " ")
		record := &records.Config{ResourceType: image.ConfigBroker, ResourceName: words[0], Name: words[1], Value: &words[2]}
		editor.Replay(record, int64(offset))
	}
	return editor.Image()
}
