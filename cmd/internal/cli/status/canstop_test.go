package status

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/cmdtest"
	"yakt/cmd/internal/connect/client"
)

// A script restarts a node if the exit code is 0, and tries again later if it is 1.
func TestExitCodeOfCanStopTellsADoubtFromAMistake(t *testing.T) {
	const doubtsLogin = `{"brokers":[0],"answer":"unknown","summary":"It may not be safe.","checks":[
		{"code":"STOP_NEEDS_LOGIN","severity":"warning","total":1,"objects":[{"kind":"broker","name":"0"}]}]}`
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_, _ = io.WriteString(w, doubtsLogin)
	}))
	defer server.Close()
	flags := at(server.Listener.Addr().String())

	for name, test := range map[string]struct {
		command CanStop
		code    int
		text    string
	}{
		"a doubt about the login": {CanStop{Flags: flags, IDs: []string{"0"}}, exitWarning, "UNKNOWN: It may not be safe."},
		"its checks are listed":   {CanStop{Flags: flags, IDs: []string{"0"}}, exitWarning, "STOP_NEEDS_LOGIN"},
		"the login is corrected":  {CanStop{Flags: flags, IDs: []string{"0"}, CredentialsFixed: true}, 0, "YES: "},
		"a negative id":           {CanStop{Flags: flags, IDs: []string{"-1"}}, exitNoAnswer, "not a node id"},
		"a name":                  {CanStop{Flags: flags, IDs: []string{"kafka"}}, exitNoAnswer, "not a node id"},
		"a wrong flag":            {CanStop{Flags: client.Flags{Server: flags.Server}, IDs: []string{"0"}}, exitNoAnswer, "--timeout"},
	} {
		var out strings.Builder
		exit, _ := errors.AsType[cli.Exit](cmdtest.Execute(t, &test.command, &out))
		if text := out.String() + exit.Error(); exit.Code != test.code || !strings.Contains(text, test.text) {
			t.Errorf("%s: the exit code is %d with %q, expected %d with %q", name, exit.Code, text, test.code, test.text)
		}
	}
}
