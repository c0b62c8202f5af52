package apache

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// TestPrintedSettingsStartABroker follows the instructions of a first start, with another port and another directory. The
// name of the controller's listener is the one that needs the most settings.
func TestPrintedSettingsStartABroker(t *testing.T) {
	tier.Soak(t, "brokers")
	needJava(t)
	y := harness.StartYakt(t, "--listener-name", "PLAINTEXT")
	instructions := regexp.MustCompile(`(?s)\nTo connect a broker[^\n]*\n(.*)Then run.*format -t (\S+) -c`)
	printed := instructions.FindStringSubmatch(y.Process().Output().String())
	if printed == nil {
		t.Fatalf("there are no instructions in:\n%s", y.Process().Output())
	}

	dir := harness.TempDir(t)
	b := newBroker(t, Current, 101, "")
	b.yakt = y
	settings := strings.NewReplacer("127.0.0.1:9092", b.Addr, "kafka-data", filepath.ToSlash(dir)).Replace(printed[1])
	if err := os.WriteFile(b.file, []byte(settings), 0o644); err != nil {
		t.Fatal(err)
	}

	Tool(t, Current, storageTool, "format", "-t", printed[2], "-c", b.file)
	b.Start(t)
	b.WaitRunning(t)
	for line := range strings.Lines(y.Process().Output().String()) {
		if strings.Contains(line, "level=WARN") && strings.Contains(line, "broker") {
			t.Errorf("the first start of a broker logs a warning: %s", line)
		}
	}
}
