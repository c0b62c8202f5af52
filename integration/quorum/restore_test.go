package quorum

import (
	"errors"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// The fake brokers describe no log, like those to which the controller has no access.
func TestOperatorEndsTheWaitAfterARestoreWithoutAccess(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	shortSessions := []string{"--override", "broker.session.timeout.ms=4000"}
	y, work := harness.StartYakt(t, shortSessions...), harness.TempDir(t)
	brokers := []*harness.FakeBroker{harness.StartFakeBroker(t, y, 101), harness.StartFakeBroker(t, y, 102)}
	y.Send(t, "POST", "/v1/topics", `{"name": "orders", "numPartitions": 1, "replicationFactor": 2}`)
	leader := func() int32 {
		topic, _ := y.MustMetadata(t).Topic("orders")
		return topic.Partitions[0].Leader
	}
	backupsLeader := leader()
	file := filepath.Join(work, "metadata.backup")
	succeed(t, "backup", file, "--server", y.Addr)

	harness.StopFakeBrokers(brokers...)
	y.Kill()
	y.Dir = filepath.Join(work, "new")
	succeed(t, "restore", file, "-d", y.Dir, "-i", "1", "-a", y.Addr, "--yes")
	y.Start(t)
	awaitAdvice := func(advice string) {
		harness.Eventually(t, time.Minute, "the status advises: "+advice, func() error {
			if out, _ := yakt(t, "status", "--server", y.Addr); !strings.Contains(out, "RESTORE_AWAITS_LOGS") || !strings.Contains(out, advice) {
				return errors.New(out)
			}
			return nil
		})
	}
	awaitAdvice("yakt elect --restored")
	succeed(t, "accept-loss", "--yes", "--server", y.Addr) // The fake brokers have kept no metadata log.
	for _, b := range brokers {
		b.Forget()
		b.Start(t)
		b.StartFetching(t)
		b.WaitUnfenced(t)
	}
	awaitAdvice("give the controllers access")

	checkOutput(t, false, "would lead", "elect", "--restored", "--server", y.Addr)
	if leader() >= 0 {
		t.Fatalf("broker %d leads after the preview", leader())
	}
	succeed(t, "elect", "--restored", "--yes", "--server", y.Addr)
	if leader() != backupsLeader {
		t.Errorf("broker %d leads, expected the backup's leader %d", leader(), backupsLeader)
	}
	checkOutput(t, true, "None of these partitions is waiting", "elect", "--restored", "--server", y.Addr)
	checkOutput(t, false, "request only one kind", "elect", "--restored", "--unclean", "--server", y.Addr)
}
