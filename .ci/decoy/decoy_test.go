package main

import (
	"fmt"
	"strings"
	"testing"

	"yakt/integration/harness"
)

func TestOnlyASuccessWithoutConnectionsPasses(t *testing.T) {
	defaultAddr := harness.FreeAddr(t)
	const connect = `; exec 3<>"/dev/tcp/${addr/://}"; echo hello >&3; cat <&3`
	for script, want := range map[string]string{
		`test -n "$KAFKA_HOME"`:             "<nil>",
		"exit 3":                            "exit status 3",
		"addr=$YAKT_SERVER" + connect:       "cluster or proxy: 1",
		"addr=${HTTPS_PROXY#*//}" + connect: "cluster or proxy: 1",
		"addr=" + defaultAddr + connect:     "cluster or proxy: 1",
	} {
		if err := run(defaultAddr, []string{"bash", "-c", script}); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %s", script, err, want)
		}
	}
}
