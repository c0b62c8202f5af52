package rehearsal

// This file prints the result of `yakt migrate check`: as a page for the operator, and as JSON for scripts.

import (
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"yakt/cmd/internal/config"
	"yakt/records/text/printed"
)

// restOfPause is the pause of a migration beside the time to copy the log. See docs/reference/performance.md.
const restOfPause = 2 * time.Second

// MarshalJSON says whether the cluster is ready, and why not.
func (r *Report) MarshalJSON() ([]byte, error) {
	// The lists begin empty instead of nil, so that a script gets [] and never null.
	return json.Marshal(struct {
		Cluster  string   `json:"clusterId"`
		Ready    bool     `json:"ready"`
		Problems []string `json:"problems"`
		Notes    []string `json:"notes"`
	}{
		Cluster:  r.quorum.Cluster,
		Ready:    r.Ready(),
		Problems: append([]string{}, r.blockers()...),
		Notes:    append([]string{}, r.Notes...),
	})
}

// blockers returns all that prevents the migration.
func (r *Report) blockers() []string { return slices.Concat(r.Problems, r.Unreachable) }

// Text implements cli.Result.
func (r *Report) Text(w io.Writer) {
	r.printCluster(w)
	r.printReadiness(w)
	if len(r.Notes) > 0 {
		fmt.Fprintln(w, "\nNotes, which do not prevent the migration:")
		printList(w, r.Notes)
	}

	if r.comparison != "" {
		fmt.Fprintf(w, "\n%s\n", r.comparison)
	} else if r.Ready() {
		fmt.Fprintln(w, "\nYAKt has read all records. Apache has written no checkpoint yet to compare with.")
	}

	if r.hasUsableSettings() {
		r.settings.print(w)
	}
	if r.Ready() && !r.migrated {
		r.printSteps(w)
	}
}

// printCluster says which cluster was checked, and how large it is.
func (r *Report) printCluster(w io.Writer) {
	var ids []string
	for _, voter := range r.quorum.Voters() {
		ids = append(ids, strconv.Itoa(int(voter.ID)))
	}
	fmt.Fprintf(w, "cluster %s, controllers %s, leader %d, epoch %d\n",
		r.quorum.Cluster, strings.Join(ids, ", "), r.quorum.Leader, r.quorum.Epoch)

	if r.image != nil {
		fmt.Fprintf(w, "brokers %d, topics %d, metadata.version %v\n",
			r.image.NumBrokers(), r.image.NumTopics(), r.image.MetadataVersion())
	}
}

// printReadiness says READY, or NOT READY with the reasons.
func (r *Report) printReadiness(w io.Writer) {
	switch {
	case !r.Ready():
		fmt.Fprintf(w, "\nNOT READY. Solve these problems first:\n")
		printList(w, r.blockers())
	case r.migrated:
		fmt.Fprintf(w, "\nREADY. YAKt leads this cluster already; `yakt migrate status` says whether a step is left.\n")
	default:
		fmt.Fprintf(w, "\nREADY. YAKt can take over this cluster.\n")
	}
}

// print lists the settings that YAKt takes from the file, and the keys that it ignores.
func (s *Settings) print(w io.Writer) {
	fmt.Fprintf(w, "\nYAKt takes these settings from %s:\n", s.file)
	printList(w, s.listApplied())
	if len(s.applied.Ignored) > 0 {
		fmt.Fprintf(w, "These have no effect in YAKt: %s\n", strings.Join(s.applied.Ignored, ", "))
	}
}

func printList(w io.Writer, list []string) {
	for _, entry := range list {
		fmt.Fprintf(w, "  - %s\n", entry)
	}
}

// printSteps prints the next command. Unless the voters are brokers too, it also estimates how long topics and configs
// cannot change.
func (r *Report) printSteps(w io.Writer) {
	if r.combined {
		fmt.Fprint(w, "\nThe controllers are brokers too. They keep running, and YAKt's nodes start beside them with new ids and "+
			"ports.\nNext, as in docs/migrate/combined-nodes.md: on each host run this, with that host's own new id (here 11, 12 or 13)\n"+
			"  yakt server --config FILE --take-over -i 11 -a HOST:9094 -d /var/lib/yakt -e 11/HOST:9094,12/…,13/…\n"+
			"and then once, first as a preview and then with --yes,\n"+
			"  yakt migrate take-over --server HOST:9094\n")
		return
	}

	delay := "the time to stop one controller"
	next := "on one controller at a time, stop and disable Apache Kafka, and run in its place\n  yakt server --config FILE --take-over"
	if r.isUnderStrimzi() {
		delay = "the time until a new pod runs and DNS has its address"
		next = "give the cluster an image with YAKt, and then add JAVA_HOME to the controllers' node pool,\nas in docs/install/strimzi.md. From " +
			"there on, `yakt migrate status` prints each step."
	}

	pause := (r.migrationTime + restOfPause).Round(time.Second)
	copyTime := r.migrationTime.Round(100 * time.Millisecond)
	fmt.Fprintf(w, "\nTopics and configs cannot change for about %v, plus %s.\n"+
		"That includes %v to copy %s with %d records after the checkpoint, measured on this machine.\n",
		pause, delay, copyTime, printed.Bytes(r.logBytes), r.recordsAfterCheckpoint)
	fmt.Fprintf(w, "\nNext: %s\n", next)
}

// isUnderStrimzi reports whether the controllers run in Strimzi's pods, where nobody starts or stops one by hand.
func (r *Report) isUnderStrimzi() bool {
	_, isPod := config.StrimziPod(r.quorum.LeaderAddr)
	return isPod
}
