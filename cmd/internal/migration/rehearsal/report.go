package rehearsal

import (
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"
)

// restOfPause is the pause of a migration beside the time to copy the log. See docs/performance.md.
const restOfPause = 2 * time.Second

// MarshalJSON has the verdict and its reasons.
func (r *Report) MarshalJSON() ([]byte, error) {
	problems := append([]string{}, slices.Concat(r.Problems, r.Unreachable)...)
	return json.Marshal(struct {
		Cluster  string   `json:"clusterId"`
		Ready    bool     `json:"ready"`
		Problems []string `json:"problems"`
		Notes    []string `json:"notes"`
	}{r.quorum.Cluster, r.Ready(), problems, append([]string{}, r.Notes...)})
}

// Text implements cli.Result.
func (r *Report) Text(w io.Writer) {
	q := r.quorum
	var ids []string
	for _, m := range q.Voters() {
		ids = append(ids, strconv.Itoa(int(m.ID)))
	}
	fmt.Fprintf(w, "cluster %s, controllers %s, leader %d, epoch %d\n",
		q.Cluster, strings.Join(ids, ", "), q.Leader, q.Epoch)
	if img := r.image; img != nil {
		fmt.Fprintf(w, "brokers %d, topics %d, metadata.version %v\n",
			img.NumBrokers(), img.NumTopics(), img.MetadataVersion())
	}
	switch {
	case !r.Ready():
		fmt.Fprintf(w, "\nNOT READY. Solve these problems first:\n")
		printList(w, slices.Concat(r.Problems, r.Unreachable))
	case r.migrated:
		fmt.Fprintf(w, "\nREADY. YAKt leads this cluster already; `yakt migrate status` says whether a step is left.\n")
	default:
		fmt.Fprintf(w, "\nREADY. YAKt can take over this cluster.\n")
	}
	printList(w, r.Notes)
	if r.comparison != "" {
		fmt.Fprintf(w, "\n%s\n", r.comparison)
	} else if r.Ready() {
		fmt.Fprintln(w, "\nYAKt has read all records. Apache has written no checkpoint yet to compare with.")
	}
	if s := r.settings; s != nil && s.refusal == nil {
		fmt.Fprintf(w, "\nYAKt takes these settings from %s:\n", s.file)
		printList(w, s.listApplied())
		if len(s.applied.Ignored) > 0 {
			fmt.Fprintf(w, "These have no effect in YAKt: %s\n", strings.Join(s.applied.Ignored, ", "))
		}
	}
	if r.Ready() && !r.migrated {
		r.printSteps(w)
	}
}

func printList(w io.Writer, list []string) {
	for _, entry := range list {
		fmt.Fprintf(w, "  - %s\n", entry)
	}
}

// printSteps estimates how long topics and configs cannot change, and prints the next command.
func (r *Report) printSteps(w io.Writer) {
	if r.combined {
		fmt.Fprint(w, "\nThe controllers are brokers too. They keep running, and YAKt's nodes start beside them with new ids and ports.\n"+
			"Next, as in docs/migration-combined.md: on each host run\n"+
			"  yakt server --config FILE --take-over -i 11 -a HOST:9094 -d /var/lib/yakt -e 11/HOST:9094,12/…,13/…\n"+
			"and then once\n  yakt migrate take-over --server HOST:9094\n")
		return
	}
	fmt.Fprintf(w, "\nTopics and configs cannot change for about %v, plus the time to stop one controller.\n"+
		"That includes %v to copy %.1f MiB with %d records after the checkpoint, measured on this machine.\n",
		(r.migrationTime + restOfPause).Round(time.Second), r.migrationTime.Round(100*time.Millisecond), float64(r.logBytes)/(1<<20),
		r.recordsAfterCheckpoint)
	fmt.Fprint(w, "\nNext: on one controller after the other, stop Apache Kafka for good, and run in its place\n"+
		"  yakt server --config FILE --take-over\n")
}
