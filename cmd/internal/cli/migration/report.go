package migration

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"yakt/cmd/internal/client"
)

// Times of a move, from runs with three controllers.
const (
	stopTime  = 7 * time.Second // until Apache's controllers have stopped
	startTime = time.Second     // from the start of YAKt until it leads
)

// MarshalJSON has the verdict and its reasons.
func (r *rehearsal) MarshalJSON() ([]byte, error) {
	return json.Marshal(struct {
		Cluster  string   `json:"clusterId"`
		Ready    bool     `json:"ready"`
		Problems []string `json:"problems"`
		Notes    []string `json:"notes"`
	}{r.quorum.Cluster, len(r.problems) == 0, append([]string{}, r.problems...), append([]string{}, r.notes...)})
}

func (r *rehearsal) Text(w io.Writer) {
	q := r.quorum
	var ids []string
	for _, m := range q.Voters() {
		ids = append(ids, strconv.Itoa(int(m.ID)))
	}
	fmt.Fprintf(w, "cluster %s, controllers %s, leader %d, epoch %d\n",
		q.Cluster, strings.Join(ids, ", "), q.Leader, q.Epoch)
	if img := r.image; img != nil {
		fmt.Fprintf(w, "%d brokers, %d topics, metadata.version %v\n",
			img.NumBrokers(), img.NumTopics(), img.MetadataVersion())
	}
	if len(r.problems) > 0 {
		fmt.Fprintf(w, "\nNOT READY. Solve these problems first:\n")
		printList(w, r.problems)
	} else {
		fmt.Fprintf(w, "\nREADY. YAKt can take over this cluster.\n")
	}
	printList(w, r.notes)
	if r.compared != "" {
		fmt.Fprintf(w, "\n%s\n", r.compared)
	} else if len(r.problems) == 0 {
		fmt.Fprintln(w, "\nYAKt has read all records. Apache has written no checkpoint yet to compare with.")
	}
	if s := r.settings; s != nil && s.refused == nil {
		fmt.Fprintf(w, "\nYAKt takes these settings from %s:\n", s.file)
		printList(w, s.applies())
		if len(s.applied.Ignored) > 0 {
			fmt.Fprintf(w, "These have no effect in YAKt: %s\n", strings.Join(s.applied.Ignored, ", "))
		}
	}
	if len(r.problems) == 0 {
		r.printPause(w)
		r.printSteps(w)
	}
}

func printList(w io.Writer, list []string) {
	for _, entry := range list {
		fmt.Fprintf(w, "  - %s\n", entry)
	}
}

// printPause estimates how long topics and configs cannot change.
func (r *rehearsal) printPause(w io.Writer) {
	total := stopTime + r.took + startTime
	fmt.Fprintf(w, "\nTopics and configs cannot change for about %v, plus the time between your commands:\n",
		total.Round(time.Second))
	printList(w, []string{
		fmt.Sprintf("up to %v until Apache's controllers have stopped", stopTime),
		fmt.Sprintf("%v to copy %.1f MiB with %d records after the checkpoint, measured on this machine",
			r.took.Round(100*time.Millisecond), float64(r.bytes)/(1<<20), r.behind),
		fmt.Sprintf("%v until YAKt leads", startTime),
	})
}

// printSteps prints the next commands. `yakt migrate in` prints the ones after them.
func (r *rehearsal) printSteps(w io.Writer) {
	voters := r.quorum.Voters()
	slices.SortStableFunc(voters, func(a, b client.Member) int { // the leader last
		return cmp.Compare(strconv.FormatBool(a.Leads), strconv.FormatBool(b.Leads))
	})
	dir := "LOG-DIR"
	if r.settings != nil {
		dir = r.settings.applied.DataDir
	}
	fmt.Fprintf(w, "\nNext steps:\n1. Stop Apache's controllers, node %d last.\n"+
		"2. On each of them, look at the log. These commands change nothing:\n", r.quorum.Leader)
	for _, m := range voters {
		fmt.Fprintf(w, "     node %d:  yakt migrate in %s -a %s -d /var/lib/yakt\n", m.ID, dir, m.Address())
	}
	fmt.Fprintf(w, "3. Choose the highest epoch, and among equals the highest end.\n"+
		"   Repeat the command there with --yes. It prints the remaining commands.\n")
	fmt.Fprintf(w, "For a shorter pause, run this on node %d instead. It tells you when to stop the controllers:\n"+
		"     yakt migrate in %s --from %s -d /var/lib/yakt --yes%s\n",
		r.quorum.Leader, dir, r.quorum.LeaderAddr, r.login)
}
