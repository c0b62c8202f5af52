package quorum

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync/atomic"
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

// TestUpgradeSurvivesOtherSpellings adds two voters by their IP addresses, although they advertise a name.
func TestUpgradeSurvivesOtherSpellings(t *testing.T) {
	tier.Soak(t, "releases")
	t.Parallel()
	for _, commit := range []string{"6b80c1f", "4171c717"} {
		t.Run(commit, func(t *testing.T) {
			released := harness.BinaryOf(t, commit)
			steady := filepath.Join(harness.TempDir(t), "controller.properties")
			if err := os.WriteFile(steady, []byte(harness.SteadyLeader), 0o644); err != nil {
				t.Fatal(err)
			}
			q := harness.ListedQuorum(t)
			first := q.Nodes[0]
			first.Program = released
			first.Args = []string{"--config", steady, "-i", "1"}
			first.Start(t)
			for i, host := range []string{"LocalHost", "[::ffff:127.0.0.1]"} {
				y := q.Nodes[i+1]
				id := strconv.Itoa(i + 2)
				_, port, _ := net.SplitHostPort(y.Addr)
				y.Program = released
				y.Args = []string{"--config", steady, "-i", id, "--advertise", host + ":" + port, "-e", "1/" + first.Addr, "--wait"}
				y.Launch()
				y.WaitUp(t)
				succeed(t, "quorum", "add", id+"/"+y.Addr, "--server", first.Addr)
			}
			q.WaitVoters(t, 3)

			for _, node := range []int{1, 2, 0} {
				y := q.Nodes[node]
				y.Stop(t)
				y.Program = harness.Binary(t)
				y.Start(t)
				if node == 2 { // the upgraded nodes are a majority before the old leader stops
					awaitCalmControllers(t, q.Nodes[1:]...)
				}
			}
			register(t, q, q.Leader(t), 101)
			awaitCalmControllers(t, q.Nodes...)
		})
	}
}

// startProxy relays connections to an address. While broken is set, it hangs up on each handshake of version 2.
func startProxy(t *testing.T, to string, broken *atomic.Bool) (addr string) {
	listener, err := net.Listen("tcp", harness.FreeAddr(t))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })

	relay := func(client net.Conn) {
		defer client.Close()
		const version2 = "YAKtraft\x02"
		first := make([]byte, len(version2))
		_, err := io.ReadFull(client, first)
		if err != nil || (broken.Load() && string(first) == version2) {
			return
		}
		server, err := net.Dial("tcp", to)
		if err != nil {
			return
		}
		go func() {
			io.Copy(server, io.MultiReader(bytes.NewReader(first), client))
			server.Close()
		}()
		io.Copy(client, server)
	}
	go func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			go relay(client)
		}
	}()
	return listener.Addr().String()
}

// TestStatusSaysHowToReadmitAVoter lets release 4171c717 take a healthy voter for a copy. Only that voter
// is upgraded.
func TestStatusSaysHowToReadmitAVoter(t *testing.T) {
	tier.Soak(t, "releases")
	t.Parallel()
	q := harness.ListedQuorum(t)
	third := q.Nodes[2]
	var broken atomic.Bool
	proxy := startProxy(t, third.Addr, &broken)
	for i, y := range q.Nodes {
		y.Program = harness.BinaryOf(t, "4171c717")
		y.Args = []string{"-i", strconv.Itoa(i + 1)}
		if i > 0 {
			y.Args = append(y.Args, "-e", "1/"+q.Nodes[0].Addr)
		}
		if y == third {
			y.Args = append(y.Args, "--advertise", proxy)
		}
		y.Start(t)
	}
	q.WaitVoters(t, 3)

	broken.Store(true)
	awaitStatus(t, q.Nodes[0], "CONTROLLER_SET_ASIDE")
	broken.Store(false)
	if out, _ := yakt(t, "quorum", "readmit", "3/"+proxy); !strings.Contains(out, "upgrade that node first") {
		t.Errorf("the old release causes: %s", out)
	}

	third.Stop(t)
	third.Program = harness.Binary(t)
	third.Launch()
	command := strings.Fields(awaitStatus(t, third, "`yakt (quorum readmit 3/[^`]+)`")[1])
	harness.Eventually(t, stepTimeout, "the readmission", func() error {
		if out, status := yakt(t, command...); status != 0 {
			return errors.New(out) // the others have not called the new process yet
		}
		return nil
	})
	third.WaitReady(t)
	awaitCalmControllers(t, q.Nodes...)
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
