package quorum

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// awaitStatus returns the submatches of a pattern, once `yakt status` at a node prints it.
func awaitStatus(t *testing.T, at *harness.Yakt, pattern string) (match []string) {
	t.Helper()
	wanted := regexp.MustCompile(pattern)
	harness.Eventually(t, stepTimeout, "a status with "+pattern, func() error {
		out, _ := yakt(t, "status", "--server", at.Addr)
		match = wanted.FindStringSubmatch(out)
		if match == nil {
			return errors.New(out)
		}
		return nil
	})
	return match
}

// awaitCalmControllers waits until the status of each node has no check about controllers.
func awaitCalmControllers(t *testing.T, nodes ...*harness.Yakt) {
	t.Helper()
	for _, y := range nodes {
		harness.Eventually(t, stepTimeout, "no check about controllers at "+y.Addr, func() error {
			out, status := yakt(t, "status", "--server", y.Addr)
			if status > 1 || strings.Contains(out, "CONTROLLER_") {
				return errors.New(out)
			}
			return nil
		})
	}
}

// TestStatusSaysWhatToDoAboutCopies follows the remedies of a copy that still lists its original, and of
// that original.
func TestStatusSaysWhatToDoAboutCopies(t *testing.T) {
	tier.Soak(t, "quorum")
	t.Parallel()
	original, copies := harness.ListedQuorum(t), harness.ListedQuorum(t)
	original.StartAll(t)
	awaitCalmControllers(t, original.Nodes[0])
	var originalList []string
	for i, y := range original.Nodes {
		y.Kill()
		originalList = append(originalList, fmt.Sprintf("%d/%s", i+1, y.Addr))
		if err := os.CopyFS(copies.Nodes[i].Dir, os.DirFS(y.Dir)); err != nil {
			t.Fatal(err)
		}
	}
	original.StartAll(t)

	copied := copies.Nodes[2]
	ownFile := copied.Args
	copied.Args = []string{"-i", "3", "-e", strings.Join(originalList[:2], ",")}
	copied.Launch()
	awaitStatus(t, copied, `CONTROLLER_NOT_ADMITTED(?s:.*)list only the new addresses`)
	awaitStatus(t, original.Nodes[0], `CONTROLLER_COPY(?s:.*)Stop the clone`)

	copied.Stop(t)
	copied.Args = ownFile
	copies.StartAll(t)
	awaitCalmControllers(t, copies.Nodes...)
	awaitCalmControllers(t, original.Nodes...)
}
