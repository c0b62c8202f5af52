package migration

import (
	"bytes"
	"io"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"yakt/cmd/internal/cmdtest"
)

// TestMigrationSaysWhatIsNotProven writes three directories for Apache, and continues their log with
// more or less knowledge of the others.
func TestMigrationSaysWhatIsNotProven(t *testing.T) {
	work := t.TempDir()
	out := &Out{
		Dir: cmdtest.StoppedWithSnapshots(t).Dir, To: filepath.Join(work, "out"), ListenerName: "CONTROLLER", Yes: true,
		Controllers: "1@c1.example:9093,2@c2.example:9093,3@c3.example:9093",
	}
	var printed bytes.Buffer
	if err := cmdtest.Execute(t, out, &printed); err != nil || strings.Contains(printed.String(), "Warning") {
		t.Fatalf("the log of the only voter: %v\n%s", err, &printed)
	}
	second := []string{filepath.Join(out.To, "2")}
	for _, tc := range []struct {
		others   []string
		answers  map[string]error // of the controllers that accept connections
		warnings []string
		refusal  string
	}{
		{others: second},
		{warnings: []string{"not proven complete, because the controllers [2 3] may have a newer log"}},
		{others: second, answers: map[string]error{"c3": nil},
			warnings: []string{"controller 3 still runs at c3.example"}},
		{others: second, answers: map[string]error{"c3": errNoAnswer}, warnings: []string{"c3.example:9093 accepts"}},
		{answers: map[string]error{"c2": nil, "c3": nil}, refusal: "the controllers [2 3] still run"},
	} {
		in := &In{
			Dir: filepath.Join(out.To, "1"), Others: tc.others, DataDir: filepath.Join(work, "new"), Yes: true,
		}
		in.probe = func(addr string) error {
			if err, runs := tc.answers[addr[:2]]; runs {
				return err
			}
			return syscall.ECONNREFUSED
		}
		printed.Reset()
		err := cmdtest.Execute(t, in, &printed)
		if tc.refusal != "" {
			cmdtest.CheckRefused(t, err, tc.refusal)
			continue
		}
		if err != nil || strings.Count(printed.String(), "Warning") != len(tc.warnings) {
			t.Fatalf("%+v: %v\n%s", tc, err, &printed)
		}
		for _, warning := range tc.warnings {
			if !strings.Contains(printed.String(), warning) {
				t.Errorf("no warning with %q:\n%s", warning, &printed)
			}
		}

		// The new log stores the fact, and the way back repeats it.
		warning, err := (&Out{Dir: in.DataDir}).inspect(nil, io.Discard)
		if err != nil || strings.Contains(warning, "not proven complete") != (tc.others == nil) {
			t.Errorf("%+v: the way back: %q, %v", tc, warning, err)
		}
		in.Yes, in.Undo = false, true
		if err := cmdtest.Execute(t, in, io.Discard); err != nil {
			t.Fatal(err)
		}
	}
}
