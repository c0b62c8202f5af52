package completion

import (
	"strings"
	"testing"

	"github.com/alecthomas/kong"
)

func TestSuggestions(t *testing.T) {
	var line struct {
		Server struct {
			DataDir string `short:"d"`
			HTTP    string `placeholder:"off|read|full"`
			Level   string `enum:"debug,info" default:"info"`
			Wait    bool
			Secret  bool `hidden:""`
		} `cmd:"" default:"withargs"`
		Quorum struct {
			Address string
			Status  struct{ JSON bool } `cmd:""`
			Remove  struct{}            `cmd:""`
		} `cmd:""`
		Completion Command  `cmd:""`
		Quiet      struct{} `cmd:"" hidden:""`
	}
	root := kong.Must(&line).Model.Node
	for typed, want := range map[string]string{
		"":                           "server quorum completion",
		"q":                          "quorum",
		"--":                         "--help --data-dir --http --level --wait",
		"--wait --l":                 "--level",
		"server --level ":            "debug info",
		"--level = d":                "debug",
		"--level =":                  "debug info",
		"--level=d":                  "--level=debug",
		"--http ":                    "off read full",
		"-d ":                        "",
		"--data-dir=":                "",
		"--unknown=":                 "",
		"-d quorum --w":              "--wait",
		"quorum ":                    "status remove",
		"quorum --address a : 1 st":  "status",
		"quorum --address = a : 1 r": "remove",
		"quorum status --":           "--help --address --json",
		"completion ":                "bash zsh fish",
	} {
		if got := strings.Join(Suggest(root, strings.Split(typed, " ")), " "); got != want {
			t.Errorf("yakt %s<TAB>: got %q, want %q", typed, got, want)
		}
	}
}
