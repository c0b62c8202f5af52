package client_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"yakt/cmd/internal/cmdtest"
	"yakt/cmd/internal/connect/client"
	"yakt/integration/harness"
)

func writeProperties(t *testing.T, text string) string {
	file := filepath.Join(t.TempDir(), "controller.properties")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

// controllerFileAt returns the properties of a controller that listens at an address.
func controllerFileAt(addr string) string {
	return "process.roles=controller\nnode.id=1\ncontroller.listener.names=CONTROLLER\nlisteners=CONTROLLER://" + addr + "\n"
}

func TestServerComesFromTheFlagThenTheVariableThenTheDefault(t *testing.T) {
	ownFile := writeProperties(t, controllerFileAt("127.0.0.1:3"))
	for _, test := range []struct{ flag, variable, file, want string }{
		{flag: "a:1", variable: "b:2", file: ownFile, want: "a:1"},
		{variable: "b:2,http://c:2", file: ownFile, want: "b:2 c:2"},
		{flag: "1@a:1,2@b:2", want: "a:1 b:2"},
		{file: ownFile, want: "127.0.0.1:3"},
		{variable: " ", want: "127.0.0.1:5010"},
	} {
		t.Setenv("YAKT_SERVER", test.variable)
		c, err := client.Flags{Server: test.flag, CommandConfig: test.file}.OrLocal().Client()
		if err != nil || !slices.Equal(c.Servers, strings.Fields(test.want)) {
			t.Errorf("%+v: got %+v, %v", test, c, err)
		}
	}

	for _, invalid := range []string{"no-port", ","} {
		t.Setenv("YAKT_SERVER", invalid)
		_, err := client.Flags{}.OrLocal().Client()
		cmdtest.CheckRefused(t, err, "YAKT_SERVER")
	}

	// A variable that was exported long ago is easy to forget.
	t.Setenv("YAKT_SERVER", harness.FreeAddr(t))
	stopped, err := client.Flags{Timeout: time.Minute}.OrLocal().Client()
	if err != nil {
		t.Fatal(err)
	}
	cmdtest.CheckRefused(t, stopped.Change(t.Context(), "GET", "/v1/topics", nil, new(any)), "YAKT_SERVER")

	// For some commands the presence of a server selects the operation.
	if c, err := (client.Flags{}).Client(); err != nil || len(c.Servers) > 0 {
		t.Errorf("a command without a default got %+v, %v", c, err)
	}
}

func TestAddressOfApachesControllerGetsAFittingHint(t *testing.T) {
	for server, want := range map[string]string{"localhost": "9093", "CONTROLLER://localhost:9093": "listener name"} {
		_, err := client.Flags{Server: server}.Client()
		cmdtest.CheckRefused(t, err, "--server", want)
	}
}

func TestServerMayBeAURL(t *testing.T) {
	for server, want := range map[string]string{
		"http://a:1": "a:1", "HTTP://a:1/#topics": "a:1", "http://[::1]:1/": "[::1]:1", "https://a:1": "a:1", "https://a": "a:443",
	} {
		c, err := client.Flags{Server: server}.Client()
		if err != nil || c.Servers[0] != want || (c.TLS != nil) != strings.HasPrefix(server, "https") {
			t.Errorf("%s: got %+v, %v", server, c, err)
		}
	}

	for _, server := range []string{"http://user:hush@a:1", "http://user:hush@a:x", "http://a:1/v1", "ftp://a:1", "http://", "http://a:0"} {
		_, err := client.Flags{Server: server}.Client()
		if cmdtest.CheckRefused(t, err, "--server"); strings.Contains(err.Error(), "hush") {
			t.Errorf("the error has the password: %v", err)
		}
	}
}

func TestOnlyReadOnlyCommandsFallBackToThePackagedController(t *testing.T) {
	_, running := cmdtest.RunNode(t, cmdtest.SettingsIn(t.TempDir()))
	stopped := harness.FreeAddr(t)
	ofRunning, ofStopped := writeProperties(t, controllerFileAt(running)), writeProperties(t, controllerFileAt(stopped))

	for name, test := range map[string]struct {
		byDefault, file, want    string
		readOnly, errorNamesFile bool
	}{
		"read-only":           {byDefault: stopped, file: ofRunning, readOnly: true, want: running},
		"the default answers": {byDefault: running, file: ofStopped, readOnly: true, want: running},
		"a change":            {byDefault: stopped, file: ofRunning, want: stopped, errorNamesFile: true},
		"an invalid file":     {byDefault: stopped, file: writeProperties(t, "node.id=x"), readOnly: true, want: stopped, errorNamesFile: true},
		"no package":          {byDefault: stopped, file: filepath.Join(t.TempDir(), "none"), readOnly: true, want: stopped},
	} {
		var notices strings.Builder
		c := &client.Client{Servers: []string{test.byDefault}, Timeout: time.Minute}
		c.ConsiderPackagedFile(test.file, test.readOnly, &notices)
		if !slices.Equal(c.Servers, []string{test.want}) || (notices.Len() > 0) != (test.want != test.byDefault) {
			t.Errorf("%s: the servers are %v, and the notice is %q", name, c.Servers, &notices)
		}

		httpErr := c.Change(t.Context(), "GET", "/v1/topics", nil, new(any))
		_, kafkaErr := c.Describe(t.Context())
		for _, err := range []error{httpErr, kafkaErr} {
			namesFile := err != nil && strings.Contains(err.Error(), test.file)
			if (err == nil) != (test.want == running) || namesFile != test.errorNamesFile {
				t.Errorf("%s: got the error %v", name, err)
			}
		}
	}
}
