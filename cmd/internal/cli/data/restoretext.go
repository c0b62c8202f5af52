package data

// This file has the results of `yakt restore`.

import (
	"fmt"
	"io"
	"net"
	"slices"

	"yakt/cmd/internal/datadir/sources"
	"yakt/controller/query"
	"yakt/records/text/shell"
)

// These sections of the runbook have all steps of a recovery.
const (
	restoreGuide = `"Restore the metadata" in docs/recover/disasters.md`
	acceptGuide  = `"Accept the loss" in docs/recover/disasters.md`
)

// checkedSources is the result of Restore with --check.
type checkedSources struct {
	backupSummary
	comparison
}

func (c checkedSources) Text(w io.Writer) {
	if len(c.all) == 1 && c.chosen.Kind == sources.Backup {
		fmt.Fprintf(w, "%v\nThe backup is complete and readable.\n", c.backupSummary)
		return
	}
	c.comparison.Text(w)
	fmt.Fprintf(w, "\nA restore would take %s: %v\n", shell.Word(c.chosen.Name), c.backupSummary)
}

// restored is the result of Restore.
type restored struct {
	// backupSummary describes the chosen source.
	backupSummary
	comparison
	DataDir string `json:"dataDir"`
	NodeID  int32  `json:"nodeId"`
	Addr    string `json:"address"`
	// Written is false after a dry run.
	Written bool `json:"written"`

	// nested says that DataDir is a folder in a directory that Kafka's scripts have formatted.
	nested bool
	// ownedByRoot says that only root can read the new files.
	ownedByRoot bool
}

func (r restored) Text(w io.Writer) {
	r.comparison.Text(w)
	fmt.Fprintf(w, "\n%s: %v\n", shell.Word(r.chosen.Name), r.backupSummary)
	ahead, unseen := r.compareBrokers()
	warnOfBrokers(w, ahead, unseen)
	if r.Written {
		r.printNextSteps(w)
		return
	}

	if len(unseen) == 0 && r.hasAllRecordsOfBrokers() {
		fmt.Fprintln(w, "\nThe sources include the logs of all brokers, and this log has all their records.")
	} else {
		fmt.Fprintln(w, "\nA restore loses any change that this log lacks: brokers move newer topics to folders named *-stray, older retentions\n"+
			"apply again, and deleted users and permissions return.")
	}
	if !r.nested {
		fmt.Fprintln(w, "\nIf kafka-server-start.sh starts this controller, run `kafka-storage.sh format` before you add --yes.")
	}
	fmt.Fprintf(w, "\nNothing has changed. To write %s, add --yes.\n", shell.Word(r.DataDir))
}

// hasAllRecordsOfBrokers reports whether some source is a broker's log, and the chosen log lacks no record of any source. A source
// that is damaged may have had more.
func (r restored) hasAllRecordsOfBrokers() bool {
	isOfBroker := func(s *sources.Source) bool { return s.Log.Broker != nil }
	mayHaveMore := func(s *sources.Source) bool { return s.Damage != nil || !r.chosen.Contains(s) }
	return slices.ContainsFunc(r.all, isOfBroker) && !slices.ContainsFunc(r.all, mayHaveMore)
}

// compareBrokers returns the brokers that have records which the chosen log lacks, and those whose logs are not among the sources.
func (r restored) compareBrokers() (ahead, unseen []int32) {
	var seen []int32
	for _, source := range r.all {
		if broker := source.Log.Broker; broker != nil {
			seen = append(seen, *broker)
			if !r.chosen.Contains(source) {
				ahead = append(ahead, *broker)
			}
		}
	}
	for broker := range r.chosen.Image.Brokers() {
		if !broker.Manual() && !slices.Contains(seen, broker.ID) {
			unseen = append(unseen, broker.ID)
		}
	}
	return ahead, unseen
}

func warnOfBrokers(w io.Writer, ahead, unseen []int32) {
	if len(ahead) > 0 {
		fmt.Fprintf(w, "\nThese brokers have records that this log lacks: %s. They cannot follow it until you accept that loss,\n"+
			"which needs their restart; see %s.\n", brokerList(ahead), acceptGuide)
	}
	if len(unseen) > 0 {
		fmt.Fprintf(w, "\nThe logs of these brokers are not among the sources, and may be newer: %s. Leave them running, and add\n"+
			"their log directories, or the files that `yakt backup FILE --dir DIR` writes on their hosts. If one is newer, the brokers\n"+
			"get no metadata until you restore again or accept the loss.\n", brokerList(unseen))
	}
}

func (r restored) printNextSteps(w io.Writer) {
	dir, addr := shell.Word(r.DataDir), shell.Word(r.Addr)
	fmt.Fprintf(w, "\nThe metadata is restored into %s.\n", dir)
	if r.ownedByRoot {
		fmt.Fprintf(w, "The files belong to root. If the controller runs as another user, first run `chown -R USER %s`.\n", dir)
	}

	// A rehearsal has no properties file and so no security, which only loopback allows. It must not follow the steps, because they
	// would connect it to the real controllers.
	host, _, _ := net.SplitHostPort(r.Addr)
	mayRehearse := query.IsLoopback(host) && !r.nested
	unlessRehearsal := ""
	if mayRehearse {
		unlessRehearsal = " (not for a rehearsal; see below)"
	}

	fmt.Fprintf(w, "\nTo bring the cluster back%s, leave the brokers running, and:\n", unlessRehearsal)
	fmt.Fprintf(w, `1. Stop the other controllers, and replace their data directories with empty ones. Never start one on its old directory.
2. Start this controller as usual, for example with systemctl, with node id %d and the address %s.
3. Start the other controllers. They join if their properties files list that address, or with -e %[1]d/%[2]s.
`, r.NodeID, addr)
	if r.nested {
		fmt.Fprintf(w, "   %s\n", joinUnderScripts)
	}
	fmt.Fprintf(w, "4. Run `yakt status`, and follow its remedies. See %s.\n", restoreGuide)
	if mayRehearse {
		fmt.Fprintf(w, "\nFor a rehearsal, leave the real controllers running, and start this one without their properties file:\n"+
			"  yakt server -i %d -a %s -d %s --allow-less-security\n", r.NodeID, addr, dir)
	}
}
