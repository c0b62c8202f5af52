package migration

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"strings"
	"testing"

	"yakt/cmd/internal/cmdtest"
	"yakt/cmd/internal/migration/byhand"
	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// TestMigrationSaysWhatIsNotProven writes three directories for Apache, and continues their log with
// more or less knowledge of the others.
func TestMigrationSaysWhatIsNotProven(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	_, runs := cmdtest.RunNode(t, cmdtest.SettingsIn(t.TempDir()))
	port, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer port.Close()
	silent, stopped := port.Addr().String(), harness.FreeAddr(t)
	for _, tc := range []struct {
		second, third string // the addresses of those controllers
		hasSecond     bool   // the command has its directory
		want          string
	}{
		{stopped, stopped, true, ""},
		{stopped, stopped, false, "not proven complete, because the controllers [2 3] may have a newer log"},
		{stopped, runs, true, "Warning: controller 3 still runs at " + runs},
		{stopped, silent, true, "Warning: " + silent + " accepts"},
		{runs, runs, false, "the controllers [2 3] still run"},
	} {
		work, dir := t.TempDir(), t.TempDir()
		only, _ := cmdtest.RunNode(t, cmdtest.SettingsIn(dir))
		cmdtest.StopNode(t, only)
		out := &Out{
			Dir: dir, To: filepath.Join(work, "out"), ListenerName: "CONTROLLER", Yes: true,
			Controllers: fmt.Sprintf("1@%s,2@%s,3@%s", stopped, tc.second, tc.third),
		}
		var printed bytes.Buffer
		if err := cmdtest.Execute(t, out, &printed); err != nil || strings.Contains(printed.String(), "Warning") {
			t.Fatalf("the log of the only voter: %v\n%s", err, &printed)
		}
		in := &In{Dir: filepath.Join(out.To, "1"), DataDir: filepath.Join(work, "new"), Yes: true}
		if tc.hasSecond {
			in.Others = []string{filepath.Join(out.To, "2")}
		}
		err := cmdtest.Execute(t, in, &printed)
		if tc.second == runs {
			cmdtest.CheckRefused(t, err, tc.want)
			continue
		}
		page := printed.String()
		if err != nil || strings.Count(page, "Warning") != min(len(tc.want), 1) || !strings.Contains(page, tc.want) {
			t.Fatalf("%+v: %v\n%s", tc, err, page)
		}

		// The new log stores the fact, and the way back repeats it.
		warning, err := byhand.CheckOut(in.DataDir, false, io.Discard)
		if err != nil || strings.Contains(warning, "not proven complete") == tc.hasSecond {
			t.Errorf("%+v: the way back: %q, %v", tc, warning, err)
		}
	}
}
