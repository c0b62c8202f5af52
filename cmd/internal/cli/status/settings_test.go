package status

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"yakt/cmd/internal/cmdtest"
	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

func TestSettingOfAStandbyIsNamedUntilItIsCorrected(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	dir, first, third := t.TempDir(), harness.FreeAddr(t), harness.FreeAddr(t)
	startAt(t, t.TempDir(), first, "-i", "1")
	startAt(t, t.TempDir(), harness.FreeAddr(t), "-i", "2", "-e", "1/"+first)
	_, stop := startAt(t, dir, third, "-i", "3", "-e", "1/"+first,
		"--override", "unclean.leader.election.enable=true", "--override", "min.insync.replicas=3")

	expect(t, &Status{Flags: at(first)}, 0, "false on controllers 1 and 2; true on controller 3",
		"3 on controller 3, but the cluster stores 2", " on 1, 2, 3\n")
	expect(t, &CanStop{Flags: at(first), IDs: []string{"3"}}, 0, "YES: ")

	stop()
	startAt(t, dir, third, "-i", "3")
	var out strings.Builder
	if err := cmdtest.Execute(t, &Status{Flags: at(first), Wait: true}, &out); err != nil || strings.Contains(out.String(), "SETTING") {
		t.Errorf("after the correction: %v\n%s", err, &out)
	}
}

func TestControllerWithOtherCredentialsIsNotToldToStart(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	const plain = `listeners=CONTROLLER://127.0.0.1:0
listener.security.protocol.map=CONTROLLER:SASL_PLAINTEXT
sasl.enabled.mechanisms=PLAIN
sasl.mechanism.controller.protocol=PLAIN
listener.name.controller.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required \
  username="c" password="%[1]s" user_c="%[1]s";
`
	for name, properties := range map[string]struct{ right, wrong string }{
		"password":    {fmt.Sprintf(plain, "one"), fmt.Sprintf(plain, "two")},
		"certificate": {cmdtest.SecureFile(t, harness.NewCA(t)), cmdtest.SecureFile(t, harness.NewCA(t))},
	} {
		t.Run(name, func(t *testing.T) {
			fileWith := func(text string) string {
				file := filepath.Join(t.TempDir(), "controller.properties")
				if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
					t.Fatal(err)
				}
				return file
			}
			dir, first, second := t.TempDir(), harness.FreeAddr(t), harness.FreeAddr(t)
			flags := at(first)
			flags.CommandConfig = fileWith(properties.right)

			startAt(t, t.TempDir(), first, "-i", "1", "--config", flags.CommandConfig)
			_, stop := startAt(t, dir, second, "-i", "2", "-e", "1/"+first, "--config", flags.CommandConfig)
			expect(t, &Status{Flags: flags}, 1, "NEXT_CONTROLLER_FAILURE", "1 or 2")
			stop()
			expectSteps(t, flags, 2, "NO_QUORUM", "[{start controller [2]}]")
			startAt(t, dir, second, "-i", "2", "--config", fileWith(properties.wrong))
			expect(t, &Status{Flags: flags}, 2, "2 (authentication fails)")
			expectSteps(t, flags, 2, "NO_QUORUM", "[{match-credentials controller [2]}]")
		})
	}
}
