package metrics

// This file adds the metrics that Apache's controllers do not have. Their names begin with yakt_, and they use seconds
// and bytes. docs/reference/metrics.md is generated from their help texts.

import (
	"cmp"
	"runtime"
	"strconv"

	"yakt/cmd/internal/version"
	"yakt/controller/report"
)

// addYakt adds all of YAKt's own metrics for a node that serves.
func (s *scrape) addYakt() {
	s.addWritePath()
	s.addServers()
	s.addQuorum()
	s.addFencings()
	s.addGoals()
	s.addDisks()
	s.addClusterHealth()
	s.addProcess()
}

// addWritePath adds the times of each step that a change takes, and the space that is left for changes.
func (s *scrape) addWritePath() {
	s.histogram("yakt_queue_seconds", "Time that changes waited in the queue of the active controller.",
		s.controller.Queued)
	s.histogram("yakt_log_sync_seconds", "Fsync latency of the metadata log.", s.log.SyncTimes)
	s.histogram("yakt_log_commit_seconds",
		"Commit latency on the active controller, from writing a batch to applying it.", s.log.Commits)
	s.histogram("yakt_log_apply_seconds", "Time to apply a group of committed batches.", s.log.Applies)

	if s.log.FreeBytes != nil { // It is nil if the free space is unknown.
		s.gauge("yakt_log_free_bytes", "Free space of the file system with the metadata log.",
			float64(*s.log.FreeBytes))
	}
}

// addServers adds the requests of Kafka's protocol and of HTTP.
func (s *scrape) addServers() {
	for key, api := range s.wire.APIs {
		s.histogram("yakt_request_seconds", "Latency of Kafka requests, from arrival to the end of the response.",
			api.Total, "api", apiName(key))
	}
	s.gauge("yakt_unread_response_bytes", "Memory held by responses that brokers and clients have not read yet.",
		float64(s.wire.UnreadBytes))

	http := s.node.HTTP.Metrics()
	s.histogram("yakt_http_request_seconds", "Latency of HTTP requests, from the header to the end of the response.",
		http.Times)
	for status, count := range http.Responses {
		s.counter("yakt_http_responses_total", "HTTP responses by status.", float64(count),
			"code", strconv.Itoa(status))
	}
}

// addQuorum adds how many controllers there should be, and should not be.
func (s *scrape) addQuorum() {
	members := s.log.Voters + s.log.Learners
	s.gauge("yakt_quorum_expected_voters", "Intended quorum size: the number of members "+
		"or of configured controllers, whichever is higher.", float64(max(members, s.node.NamedVoters)))

	s.gauge("yakt_old_controllers", "Apache controllers that are running again after a migration.",
		float64(s.node.OldControllers))
}

// addFencings adds how often this node has fenced a broker, by the reason.
func (s *scrape) addFencings() {
	const help = "Brokers fenced by this node. The reason is crash for early fencing, or timeout for an expired session."
	s.counter("yakt_brokers_fenced_total", help, float64(s.controller.Crashed), "reason", "crash")
	s.counter("yakt_brokers_fenced_total", help, float64(s.controller.Expired), "reason", "timeout")
	s.counter("yakt_partial_fencings_total",
		"Crashed brokers that this node has removed from only some ISRs, because their other partitions had to wait for the session.",
		float64(s.controller.PartlyFenced))
}

// addGoals adds the progress of the balancer, which only the active controller knows.
func (s *scrape) addGoals() {
	progress := s.node.Controller.GoalProgress()
	if progress == nil {
		return
	}

	// Each kind has a series, even if no goal is of that kind.
	goalsByKind := map[report.GoalKind]float64{
		report.GoalRelieve: 0, report.GoalDrain: 0, report.GoalDemote: 0, report.GoalRebalance: 0, report.GoalReplicas: 0,
		report.GoalDrainDir: 0, report.GoalLogDirs: 0,
	}
	for _, goal := range progress.Goals {
		goalsByKind[goal.Kind]++
	}
	for kind, count := range goalsByKind {
		s.gauge("yakt_balancer_goals", "Stored goals of the balancer.", count, "kind", string(kind))
	}

	states := []report.GoalState{
		report.GoalsReached, report.GoalsPlanning, report.GoalsMoving, report.GoalsBlocked, report.GoalsPaused,
	}
	for _, state := range states {
		s.flag("yakt_balancer_state", "1 for the current state of the balancer, and 0 for the others. "+
			"Without goals, the state is \"reached\".",
			progress.State == state, "state", string(state))
	}

	s.gauge("yakt_balancer_remaining_moves", "Replicas that the balancer still has to move.", float64(progress.MovesLeft))
	bytesKnown := progress.Sized || progress.State == report.GoalsReached
	if bytesKnown {
		s.gauge("yakt_balancer_remaining_bytes",
			"Bytes that the balancer still has to move. Absent while replica sizes are unknown.",
			float64(progress.BytesLeft))
	}
	s.gauge("yakt_balancer_running_moves", "Replicas that the balancer is moving.", float64(len(progress.Running)))
	s.gauge("yakt_balancer_blocked_partitions", "Partitions that the balancer cannot move now.",
		float64(progress.Blocked.Count))
}

// addDisks adds the brokers' disks, as the active controller has measured them. The health checks get the same values.
func (s *scrape) addDisks() {
	watched := s.node.Controller.Watched()
	if watched == nil {
		return
	}

	for _, disk := range watched.Disks {
		labels := []string{"broker", strconv.Itoa(int(disk.Broker)), "dir", disk.Path}
		s.gauge("yakt_broker_disk_total_bytes", "Size of the file system of a broker's log directory.",
			float64(disk.TotalBytes), labels...)
		s.gauge("yakt_broker_disk_free_bytes", "Free space that a broker can use in a log directory.",
			float64(disk.FreeBytes), labels...)
		s.flag("yakt_broker_disk_filling", "1 while yakt status warns that the disk of a broker's log directory is filling up.",
			disk.Filling, labels...)
		if disk.FullInSeconds > 0 {
			s.gauge("yakt_broker_disk_full_in_seconds",
				"Time until the disk of a broker's log directory is full, at its recent growth rate. Absent without growth.",
				float64(disk.FullInSeconds), labels...)
		}
	}
}

// addProcess adds the metrics that need no metadata log, so that a node has them in each phase.
func (s *scrape) addProcess() {
	s.flag("yakt_ready", "1 if this node can serve requests. Otherwise /readyz has the reason.", s.node.Ready)
	s.counter("yakt_dropped_log_lines_total", "Log lines dropped because standard error was blocked and its 4 MiB buffer was full.",
		float64(s.node.DroppedLines))
	s.counter("yakt_request_panics_total", "Requests that have failed because of a bug. The log has the stack trace.",
		float64(s.node.Panics))

	for listener, expiry := range s.node.Certificates {
		s.gauge("yakt_certificate_expiry_timestamp_seconds",
			"Earliest expiry time in a listener's certificate chain.", float64(expiry.Unix()), "listener", listener)
	}

	s.addHealth(s.node.Health)
	s.addBuild()
}

// addBuild adds the version of the program.
func (p *page) addBuild() {
	build := version.Current()
	revision := cmp.Or(build.Commit, "unknown")
	p.gauge("yakt_build_info", "Version of this program. The value is always 1.", 1,
		"goversion", runtime.Version(), "revision", revision, "version", build.Version)
}
