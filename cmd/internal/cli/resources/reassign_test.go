package resources

import (
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"yakt/cmd/internal/config"
	"yakt/controller/access"
	"yakt/controller/plan"
)

func TestReassignmentsAreStartedListedAndCancelled(t *testing.T) {
	c := newCluster(t, config.Default())
	c.wantRows("topics create orders -p 2 -r 3")
	if out := c.wantRows("reassign start orders 0 103,102,101", "Applied:"); strings.Contains(out, "Warning") {
		t.Errorf("a new order copies nothing, but has a warning:\n%s", out)
	}
	c.wantRisk("reassign start orders 0 103 102", "falls from 3 to 2")
	c.wantRefusal("reassign start orders 0", "give either")
	c.wantRefusal("reassign start orders 2 101", "orders-2")
	c.wantRefusal("reassign start --file "+fileWith(t, `{"partitions":[{"topic":"orders","replicas":[101]}]}`), "partition is missing")

	c.stallMovesTo(101)
	const waits = "Warning: broker 101 is fenced, so a move onto it waits until it is active again."
	if out := c.wantRows("reassign start orders 0 103,101 --dry-run", waits); strings.Count(out, "Warning") != 2 ||
		!strings.Contains(out, "no throttle") {
		t.Errorf("want warnings about one broker and the throttle, got\n%s", out)
	}
	file := fileWith(t, "\ufeff"+`{"version":1,"partitions":[{"topic":"orders","partition":0,"replicas":[103,101],"log_dirs":["any","any"]}]}`+"\r\n")
	c.wantRows("reassign start --dry-run --file "+file, "reassign orders-0 from 103,102 to 103,101")
	c.wantRefusal("reassign cancel orders", "no such reassignment")
	c.wantHarmless("reassign start --file " + file)
	if out := c.wantRows("reassign"); !strings.Contains(strings.Join(strings.Fields(out), " "), "orders 0 103,101 101 102") {
		t.Errorf("the list lacks the reassignment:\n%s", out)
	}

	onDisk := fileWith(t, `{"partitions":[{"topic":"orders","partition":1,"replicas":[102],"log_dirs":["/data"]}]}`)
	c.wantRefusal("reassign start --yes --wait --file "+onDisk, "as log_dirs asks")
	c.wantRefusal("reassign cancel --log-dirs --all", "cannot be combined")

	c.wantRefusal("reassign cancel", "--all")
	c.wantRefusal("reassign cancel orders 1", "no such reassignment")
	c.wantRows("reassign cancel orders 0", "Applied:", "cancel the reassignment of orders-0, which keeps 103,102")
	c.wantRows("reassign cancel --all", "There is nothing to change.")
}

// stallMovesTo fences a broker. It never catches up then, so its reassignments stay in progress.
func (c *cluster) stallMovesTo(broker int32) {
	fencing := plan.RegistrationChange{BrokerID: broker, Fenced: new(true)}
	if r, err := c.controller.Run(c.t.Context(), access.Caller{}, fencing); err != nil || r.Refusal != nil {
		c.t.Fatal(r.Refusal, err)
	}
}

func TestRollbackFileUndoesAMoveAndIsNeverReplaced(t *testing.T) {
	c := newCluster(t, config.Default())
	c.wantRows("topics create orders -p 1 -r 3")
	c.wantRows("reassign start orders 0 101,102 --yes --wait", "Completed 1 reassignment.")
	c.stallMovesTo(103)

	file := filepath.Join(t.TempDir(), "back.json")
	for range 2 {
		c.wantRows("reassign start orders 0 101,103 --rollback-file "+file, "Applied:")
	}
	c.wantRows("reassign start --wait --file "+file, "Completed 1 reassignment.")
	c.wantRows("reassign start orders 0 102,101", "reassign orders-0 from 101,102 to 102,101")

	c.wantRefusal("reassign start orders 0 101,103 --rollback-file "+file, "choose another name")
	c.wantRows("reassign start --file "+file, "reassign orders-0 from 102,101 to 101,102")
}

func TestMoveThatStallsWritesNeedsYesFromThoseWhoMaySeeThat(t *testing.T) {
	c := newClusterWithAuthorizer(t)
	c.wantRows("topics create orders -p 2 -r 1")
	c.wantRows("topics alter orders --set min.insync.replicas=2 --yes")
	c.wantRisk("reassign start orders 0 101,102", "rejects writes with acks=all")

	c.wantRows("acls create --allow-principal ANONYMOUS --operation describe --topic orders --yes")
	c.wantRows("reassign start orders 1 101,102", "Applied:",
		"Warning: writes during the move could not be checked, because that needs DESCRIBE_CONFIGS on the topic.")
}

func TestWaitFailsIfAMoveEndsElsewhere(t *testing.T) {
	addr := serve(t, func(w http.ResponseWriter, _ *http.Request) {
		io.WriteString(w, `{"risks": [], "partitions": [{"replicas": [1]}], "reassignments": [], "next": null}`)
	})
	c := &cluster{t: t, flags: []string{"--server", addr}}
	if _, err := c.run("reassign", "start", "t", "0", "2", "--wait"); err == nil || !strings.Contains(err.Error(), "on 1 instead of 2") {
		t.Errorf("got %v, want the replicas on which the move has ended", err)
	}
}

func TestFactorThatRisesDuringThePreviewIsNotLowered(t *testing.T) {
	addr := serve(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost && !r.URL.Query().Has("validateOnly") {
			t.Error("the reassignment has started")
		}
		io.WriteString(w, `{"risks": [], "partitions": [{"replicas": [1, 2, 3]}]}`)
	})
	c := &cluster{t: t, flags: []string{"--server", addr}}
	c.wantRefusal("reassign start t 0 1,4", "has risen")
}
