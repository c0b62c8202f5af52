package health

// This file checks each controller by itself: whether it answers, keeps up with the leader, makes progress
// and has room on its disk. Each check names the controllers that it finds, and adds nothing if there are none.

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/dustin/go-humanize/english"

	"yakt/records/text/printed"
	"yakt/records/text/shell"
)

const (
	mebibyte = 1 << 20
	// lowDiskBytes is the free space below which a controller gets a warning. docs/monitoring/alerts.yml has the
	// same limit.
	lowDiskBytes = 1 << 30
)

// checkMembers runs the checks of whether each controller keeps up with the leader.
func (c *cluster) checkMembers(checks *checkList) {
	if c.canJudgeMembers() {
		c.checkControllersDown(checks)
		c.checkControllersUnknown(checks)
		c.checkControllersBehind(checks)
		c.checkControllersJoining(checks)
		c.checkControllersUnchecked(checks)
	}
}

// checkControllerRisks runs the checks of what else threatens the controllers.
func (c *cluster) checkControllerRisks(checks *checkList) {
	c.checkDiskFull(checks)
	c.checkDiskLow(checks)
	c.checkCertificateExpired(checks)
	c.checkCertificateExpiring(checks)
	c.checkFailingTasks(checks)
	c.checkOldControllers(checks)
	c.checkPanics(checks)
	if c.canJudgeMembers() {
		c.checkNextControllerFailure(checks)
	}
}

// removeControllerHint ends the remedy for controllers that may never come back.
func removeControllerHint(ids []int32) string {
	return fillInFirst("If NODES will not return, run `yakt quorum remove ID`.", kindController, ids)
}

// lostDiskHint is only for a quorum with a leader, from which an empty node gets all records. It spells out the peers,
// because the settings of a cluster's first controller may list none. That node would start a second cluster.
func (c *cluster) lostDiskHint() string {
	var peers []string
	for _, m := range c.facts.Members {
		if m.votes() && m.Reachable {
			peers = append(peers, fmt.Sprint(m.ID, "/", m.Address))
		}
	}
	return fmt.Sprintf("If a controller's disk is lost, start it with the same id on an empty directory. "+
		"Unless its settings list the other controllers, add `--peers %s`, or it starts a new cluster; "+
		`see "Replace a disk or a machine" in docs/operate/quorum.md.`, shell.Word(strings.Join(peers, ",")))
}

var controllerDownCheck = definition{
	code: "CONTROLLER_DOWN", severity: Warning,
	meaning: `A voter did not respond within three seconds, or is still starting. The cluster still has a majority.`,
	action: `Start it with its data, or repair the network. If it is running, {curl HOST:PORT/readyz} shows what it is waiting
		for. If authentication fails, compare {sasl.jaas.config}, key stores and trust stores with those of the reporting controller.

		If its disk or machine is lost, [replace it](operate/quorum.md#replace-a-disk-or-a-machine), or remove it with {yakt quorum remove ID}.`,
	kafkaHint: "If a controller of a dynamic quorum will not return, run `kafka-metadata-quorum.sh remove-controller`.",
}

func (c *cluster) checkControllersDown(checks *checkList) {
	var found finding
	var fix remedy
	for _, m := range c.facts.Members {
		if m.votes() && !m.Reachable && !m.OtherDirectory && !m.isUnknown() {
			detail := m.Address + ": " + m.Silence
			if c.isUnresolved(m.ID) {
				detail += "; its name does not resolve, which is normal only for a stopped container"
			}
			found.addNode(kindController, m.ID, detail)
			c.addControllerStep(&fix, m)
		}
	}

	summary := found.subjectWith("does", "do") + " not answer."
	starting := c.countVoters(func(m Member) bool { return m.Starting })
	if starting == found.total {
		summary = found.subjectWith("is", "are") + " starting or waiting for the quorum."
	}
	if c.countVoters(func(m Member) bool { return c.controllerCondition(m) == loginFails }) == found.total {
		summary = found.subjectWith("is", "are") + " running, but authentication between the controllers fails."
	}

	fix.hint = removeControllerHint(found.ids)
	if fix.has(func(t task) bool { return t.action == Start }) {
		fix.hint = c.lostDiskHint() + " " + fix.hint
	}
	checks.add(controllerDownCheck, found, summary, fix)
}

var controllerBehindCheck = definition{
	code: "CONTROLLER_BEHIND", severity: Warning,
	meaning: `A voter has had metadata lag for over five seconds, does not know yet that it votes, or has just been elected and
		is not active yet. This is normal briefly after a restart.`,
	action: `If the lag in {yakt quorum status} does not shrink, check its disk and its connection to the active controller.`,
}

// checkControllersBehind warns of voters that answer, but have not caught up with the log. That includes a new leader
// that is not active yet.
func (c *cluster) checkControllersBehind(checks *checkList) {
	var found finding
	for _, m := range c.facts.Members {
		// Members that are joining, down, outdated or quarantined have checks of their own.
		if !m.votes() || !m.Reachable || m.isQuarantined() || c.isOutdated(m) || m.isUnknown() {
			continue
		}
		switch {
		case c.isActivating(m):
			found.addNode(kindController, m.ID, "it has won the election, but is not active yet")
		case c.getsSnapshot(m):
			found.addNode(kindController, m.ID, "it "+c.snapshotProgress(m.ID))
		case !m.CaughtUp && m.Lag > 0:
			found.addNode(kindController, m.ID, "it is "+printed.Amount(int(m.Lag), "record")+" behind")
		case !m.CaughtUp:
			found.addNode(kindController, m.ID, "it is running, but the active controller does not know how far it has replicated "+
				"the log")
		case m.deniesVoting():
			found.addNode(kindController, m.ID, "it does not know yet that it is a voter; restart it if that lasts")
		}
	}

	summary := found.subjectWith("has", "have") + " not caught up with the log."
	fix := found.remedyForAll(Wait).withHint("If the lag does not shrink, check the disk and the connection to the active controller.")
	checks.add(controllerBehindCheck, found, summary, fix)
}

// snapshotProgress says how far a controller is with a snapshot, as the end of a sentence about it, or returns "".
func (c *cluster) snapshotProgress(id int32) string {
	for _, sender := range c.facts.Members {
		if sender.Node != nil && sender.Node.Snapshots[id] != "" {
			return sender.Node.Snapshots[id]
		}
	}
	return ""
}

// getsSnapshot reports whether a member is receiving or loading a snapshot.
func (c *cluster) getsSnapshot(m Member) bool { return c.snapshotProgress(m.ID) != "" }

var controllerJoiningCheck = definition{
	code: "CONTROLLER_JOINING", severity: Warning,
	meaning: `A new member, or one with a new directory, is replicating the log.`,
	action:  `Wait until it becomes a voter, or cancel with {yakt quorum remove ID}.`,
}

func (c *cluster) checkControllersJoining(checks *checkList) {
	var found finding
	for _, m := range c.facts.Members {
		switch {
		case m.votes():
		case c.getsSnapshot(m):
			found.addNode(kindController, m.ID, m.Address+": it "+c.snapshotProgress(m.ID))
		default:
			found.addNode(kindController, m.ID, m.Address)
		}
	}

	summary := found.subjectWith("does", "do") + " not vote yet."
	checks.add(controllerJoiningCheck, found, summary, found.remedyForAll(Wait).withHint(removeControllerHint(found.ids)))
}

var controllerUncheckedCheck = definition{
	code: "CONTROLLER_UNCHECKED", severity: Warning,
	meaning: `A working voter does not report its disk and certificate status, so other checks may miss problems.`,
	action:  `If it denies the request, grant the controllers' principal Describe on the cluster.`,
}

// checkControllersUnchecked warns of voters that work, but give no report, so that other checks may miss something.
// Such a voter usually refuses the request.
func (c *cluster) checkControllersUnchecked(checks *checkList) {
	var found finding
	for _, m := range c.facts.Members {
		works := m.votes() && m.Reachable && m.CaughtUp
		if works && m.Node == nil && !c.facts.Shadow {
			found.addNode(kindController, m.ID, m.Silence)
		}
	}

	summary := found.subjectWith("does", "do") + " not report disk, certificate and heartbeat status."
	checks.add(controllerUncheckedCheck, found, summary, found.remedyForAll(Upgrade))
}

var controllerStuckCheck = definition{
	code: "CONTROLLER_STUCK", severity: Warning, except: exception{Failure, "for the active controller"},
	meaning: `A disk write or a queued change has been blocked for five seconds, or all changes have failed for ten.
		The controller fails {/readyz}. If its disk hangs and a majority is healthy,
		[a standby takes over](reference/failures.md#when-the-active-controller-is-lost).`,
	action: `Check its disk and load. If the active controller does not resume, run {yakt quorum transfer}.`,
}

// checkStuck warns of controllers whose work stands still. It fails if the leader is one of them, because all changes
// pass through the leader.
func (c *cluster) checkStuck(checks *checkList) {
	var found finding
	for id, node := range c.reports() {
		// NO_QUORUM explains that wait. Advice about this node would invite a restart, after which the transfer begins again.
		awaitsSnapshot := id == c.facts.LeaderID && c.leaderAwaitsSnapshot()
		if node.Stuck != "" && !awaitsSnapshot {
			found.addNode(kindController, id, node.Stuck)
		}
	}

	leaderIsStuck := slices.Contains(found.ids, c.facts.LeaderID)
	fix := found.remedyForAll(CheckDisk)
	if leaderIsStuck && c.spareControllers() >= 0 {
		fix.hint = "If the active controller stays stuck, let another one lead with `yakt quorum transfer`."
	}
	summary := found.subjectWith("is", "are") + " stuck."
	checks.add(controllerStuckCheck.exceptIf(leaderIsStuck), found, summary, fix)
}

var diskFullCheck = definition{
	code: "DISK_FULL", severity: Failure,
	meaning: `Disk full: a controller has less than 64 MiB free, and gives up leadership if it can. While active, it rejects users' changes
		except topic deletions. Below 4 MiB it rejects all changes, including the fencing of dead brokers. If all controllers are
		that full, leadership keeps moving and a dead broker may show as unknown.`,
	action: `Free space or [grow the volume](reference/deployment.md#sizing); the controller resumes automatically.
		**Never delete its log or snapshots.**`,
}

func (c *cluster) checkDiskFull(checks *checkList) {
	var found finding
	for id, node := range c.reports() {
		if node.DiskFull {
			found.addNode(kindController, id, describeFreeSpace(node))
		}
	}

	summary := found.subjectWith("has", "have") +
		" a full disk. While a controller with a full disk is active, it refuses most changes."
	checks.add(diskFullCheck, found, summary, found.remedyForAll(FreeDisk))
}

var diskLowCheck = definition{
	code: "DISK_LOW", severity: Warning,
	meaning: `A controller has less than 1 GiB free.`,
	action:  `Free space as for {DISK_FULL}.`,
}

func (c *cluster) checkDiskLow(checks *checkList) {
	var found finding
	for id, node := range c.reports() {
		low := node.FreeBytes != nil && *node.FreeBytes < lowDiskBytes
		if low && !node.DiskFull {
			found.addNode(kindController, id, describeFreeSpace(node))
		}
	}

	summary := found.subjectWith("has", "have") + " less than 1 GiB of free disk space."
	checks.add(diskLowCheck, found, summary, found.remedyForAll(FreeDisk))
}

// describeFreeSpace says how much room a controller has whose disk is full, or nearly so.
func describeFreeSpace(node *Node) string {
	if node.FreeBytes == nil {
		return "only YAKt's emergency reserve is left"
	}
	return fmt.Sprintf("%d MiB are free", *node.FreeBytes/mebibyte)
}

var oldControllerCheck = definition{
	code: "OLD_CONTROLLER", severity: Warning,
	meaning: `An Apache controller [is running after the migration](migrate/offline.md#when-an-old-controller-starts-again).
		Changes that reach it succeed but have no effect.`,
	action: `Stop it. Then run {yakt server --config FILE --take-over} on its host, or {yakt migrate seal DIR} if you no longer
		need the host. That seals (locks) its directory, so that no controller can start on it.`,
}

// checkOldControllers warns if one of Apache's controllers runs after a migration. Tools and forwarded requests may
// reach it, and their changes then succeed without any effect.
func (c *cluster) checkOldControllers(checks *checkList) {
	var addresses []string
	for _, node := range c.reports() {
		addresses = append(addresses, node.OldControllers...)
	}
	slices.Sort(addresses)

	// Several nodes may have found the same old controller.
	var found finding
	for _, address := range slices.Compact(addresses) {
		found.add("address", address, "an Apache Kafka controller is still listening at this address")
	}

	summary := printed.Amount(found.total, "old Apache controller") + english.PluralWord(found.total, " is", " are") + " still running alongside YAKt."
	checks.add(oldControllerCheck, found, summary, newRemedy(StopOld, noNode))
}

var requestPanickedCheck = definition{
	code: "REQUEST_PANICKED", severity: Warning,
	meaning: `A request hit a controller bug within the last hour. [Only that request failed](architecture.md#what-a-panic-ends), for example
		with UNKNOWN_SERVER_ERROR. Earlier steps of a multi-step change stay applied. If a broker sent the request,
		it may be unable to change its ISRs. The check also names a background task that has panicked; see {TASK_FAILING}.`,
	action: `Find {request panicked} in the controller's log, stop the sender from repeating the request, and
		[report the bug](recover/troubleshooting.md#report-a-bug). A restart clears the warning, but is not required.`,
}

// checkPanics warns of controllers on which a request has met a bug lately. Each controller decides by
// its own clock what is recent.
func (c *cluster) checkPanics(checks *checkList) {
	var found finding
	for id, node := range c.reports() {
		if node.Panics != "" {
			found.addNode(kindController, id, node.Panics)
		}
	}

	summary := found.subjectWith("has", "have") + " failed on a request because of a bug. Other requests are not affected."
	fix := found.remedyForAll(ReportPanic)
	fix.hint = "The warning clears an hour after the last panic, or when the controller restarts."
	checks.add(requestPanickedCheck, found, summary, fix)
}

// The next part checks for controllers whose files have vanished while they run. Such a node is quarantined. Do not stop it:
// its memory may hold the only copy of the metadata.

// hasLostFiles reports whether the member says that it has lost a file of its data directory.
func (m Member) hasLostFiles() bool { return m.Node != nil && m.Node.LostFile != "" }

var controllerFilesLostCheck = definition{
	code: "CONTROLLER_FILES_LOST", severity: Failure,
	meaning: `A data file of a running controller was deleted, emptied or replaced. Within a minute, the controller stops
		leading, voting and answering Kafka clients. It fails {/readyz} but passes {/livez}.`,
	action: `**Do not stop it while there is no active controller**: its memory may hold the only copy of the metadata. See
		[A controller has lost files](recover/disasters.md#a-controller-has-lost-files).`,
}

// checkFilesLost fails if a controller has lost a file. With a leader the node can join again, and without one its
// metadata has to be saved.
func (c *cluster) checkFilesLost(checks *checkList) {
	var found finding
	var fix remedy
	var running []string
	for _, m := range c.facts.Members {
		if m.hasLostFiles() {
			found.addNode(kindController, m.ID, m.Node.LostFile)
			c.addControllerStep(&fix, m)
		}
		if m.Node != nil {
			running = append(running, m.Address)
		}
	}

	fix.hint = "Find out what removed the file, for example a cleanup job."
	if !c.hasLeader() {
		command := shell.Command("backup", []string{"rescued.backup"}, "--server="+strings.Join(running, ","))
		fix.hint = fmt.Sprintf("The command is `%s`. %s", command, fix.hint)
	}
	summary := found.subjectWith("has lost a data file and takes",
		"have lost data files and take") + " no part in the quorum."
	checks.add(controllerFilesLostCheck, found, summary, fix)
}

// The next part checks for periodic tasks that keep failing. Each process decides that for its own tasks, so a new task needs
// no change here.

var taskFailingCheck = definition{
	code: "TASK_FAILING", severity: Warning,
	meaning: `Every attempt of a periodic task has failed for at least ten seconds, on a controller or on a shadow. The check
		shows the latest error, and clears after the next success.

		| the node fails to | consequence |
		| --- | --- |
		| take a snapshot, or delete an old one | The disk fills up. Without snapshots, restarts also take longer. |
		| store the leader's changes | The standby [lacks disk space](reference/failures.md#when-a-controllers-disk-fills-up), and falls behind. |
		| check its data files or its free disk space | {CONTROLLER_FILES_LOST} or {DISK_FULL} cannot warn you. |
		| derive, write or compact the event history | {yakt events} loses events. |
		| fetch the OAuth signing keys, or store their copy | Logins fail after a key rotation, or after a restart while the issuer is down. |
		| reload the certificates of its broker client | It keeps using the previous ones until they expire. |
		| register itself | Tools do not see its current listeners and features. |
		| become the active controller, or commit a change | Metadata cannot change. |
		| store the list of brokers that are ahead | After a restart, it may not recognize a broker that has lost metadata records. |
		| store the shadow's results | {yakt shadow report} is incomplete after a restart. |
		| run an operation, such as {BalanceLeaders} | That work is not done. This is a bug. |
		| complete a task, such as {Balancer} | The task has panicked, and was started again with fresh state. This is a bug. The check clears ten minutes after the last panic. |`,
	action: `Fix the reported error, usually the permissions or the disk of the data directory. The node retries automatically.
		If an operation fails or a task panics, [report the bug](recover/troubleshooting.md#report-a-bug).`,
}

// checkFailingTasks warns of the controllers on which a task keeps failing, or of the shadow's own tasks.
func (c *cluster) checkFailingTasks(checks *checkList) {
	var found finding
	allTasks := map[string]string{}
	for id, node := range c.reports() {
		for _, task := range slices.Sorted(maps.Keys(node.FailingTasks)) {
			found.addNode(kindController, id, describeTask(task, node.FailingTasks[task]))
		}
		maps.Copy(allTasks, node.FailingTasks)
	}
	subject := found.subjectWith("keeps", "keep")
	fix := found.remedyForAll(FixTask)

	if c.facts.Shadow {
		allTasks = c.facts.ShadowTasks
		for _, task := range slices.Sorted(maps.Keys(allTasks)) {
			found.add("task", "shadow", describeTask(task, allTasks[task]))
		}
		subject = "The shadow keeps"
		fix = remedy{hint: "Fix the reported error on the shadow's host. The shadow retries automatically."}
	}

	summary := subject + " failing to " + english.WordSeries(slices.Sorted(maps.Keys(allTasks)), "and") + "."
	checks.add(taskFailingCheck, found, summary, fix)
}

func describeTask(task, failure string) string {
	return fmt.Sprintf("it has failed to %s %s", task, failure)
}
