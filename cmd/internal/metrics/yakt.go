package metrics

import (
	"cmp"
	"runtime"
	"slices"
	"strconv"

	"yakt/cmd/internal/version"
	"yakt/controller/image"
	"yakt/controller/query"
)

// addYakt adds the metrics that Apache's controllers do not have.
func (s *scrape) addYakt() {
	s.histogram("yakt_queue_seconds", "Time that changes waited in the queue of the active controller.",
		s.controller.Queued)
	s.histogram("yakt_log_sync_seconds", "Time of each synced write to the disk.", s.log.SyncTimes)
	s.histogram("yakt_log_commit_seconds",
		"Time from writing a batch as the leader until it was committed and applied.",
		s.log.Commits)
	s.histogram("yakt_log_apply_seconds", "Time to apply the batches that were committed together.", s.log.Applies)
	for key, api := range s.wire.APIs {
		s.histogram("yakt_request_seconds", "Time from the arrival of a request until its response was sent.",
			api.Total, "api", apiName(key))
	}
	s.gauge("yakt_unread_response_bytes", "Memory of the responses that brokers and clients have not read yet.",
		float64(s.wire.UnreadBytes))
	web := s.node.HTTP.Metrics()
	s.histogram("yakt_http_request_seconds", "Time from the header of an HTTP request to the end of its response.",
		web.Times)
	for status, n := range web.Responses {
		s.counter("yakt_http_responses_total", "HTTP responses by status.", float64(n), "code", strconv.Itoa(status))
	}
	if s.controller.Active {
		s.gauge("yakt_quorum_spare_controllers", "Controllers that may fail before no change is possible. "+
			"Only the active controller knows it.", float64(s.log.Available-s.log.Voters/2-1))
	}
	s.gauge("yakt_quorum_expected_voters", "Controllers that the quorum is meant to have: "+
		"its members, or those in this node's settings if they are more.",
		float64(max(s.log.Voters+s.log.Learners, s.node.NamedVoters)))
	if free := s.log.FreeBytes; free != nil {
		s.gauge("yakt_log_free_bytes", "Free space of the file system with the metadata log.", float64(*free))
	}
	const fenced = "Brokers that this node has fenced: early after a crash, or at the timeout of their session."
	s.counter("yakt_brokers_fenced_total", fenced, float64(s.controller.Crashed), "reason", "crash")
	s.counter("yakt_brokers_fenced_total", fenced, float64(s.controller.Expired), "reason", "timeout")
	s.gauge("yakt_old_controllers", "Addresses at which Apache's controllers run again after a migration.",
		float64(s.node.OldControllers))
	s.addGoals()
	s.addWatch()
	s.addProcess()
}

// addGoals adds the progress of the balancer, which only the active controller knows.
func (s *scrape) addGoals() {
	p := s.node.Controller.GoalProgress()
	if p == nil {
		return
	}
	kinds := map[query.GoalKind]float64{
		query.GoalRelieve: 0, query.GoalDrain: 0, query.GoalDemote: 0, query.GoalRebalance: 0, query.GoalReplicas: 0,
	}
	for _, g := range p.Goals {
		kinds[g.Kind]++
	}
	for kind, n := range kinds {
		s.gauge("yakt_balancer_goals", "Stored goals of the balancer.", n, "kind", string(kind))
	}
	for _, state := range []query.GoalState{
		query.GoalsReached, query.GoalsPlanning, query.GoalsMoving, query.GoalsBlocked, query.GoalsPaused,
	} {
		s.flag("yakt_balancer_state", "1 for the state of the balancer. Without goals, that is reached.",
			p.State == state, "state", string(state))
	}
	s.gauge("yakt_balancer_remaining_moves", "Replicas that the balancer has yet to copy.", float64(p.MovesLeft))
	if p.Sized || p.State == query.GoalsReached {
		s.gauge("yakt_balancer_remaining_bytes", "Their size, if the brokers have told it.", float64(p.BytesLeft))
	}
	s.gauge("yakt_balancer_running_moves", "Replicas that the balancer is copying.", float64(len(p.Running)))
	s.gauge("yakt_balancer_blocked_partitions", "Partitions that the balancer cannot move now.", float64(p.Blocked.Count))
}

// addWatch adds the brokers' disks and what the policies hold back, which only the active controller knows.
func (s *scrape) addWatch() {
	w := s.node.Controller.Watched()
	if w == nil {
		return
	}
	for _, d := range w.Disks {
		labels := []string{"broker", strconv.Itoa(int(d.Broker)), "dir", d.Path}
		s.gauge("yakt_broker_disk_total_bytes", "Size of the file system of a broker's log directory.",
			float64(d.TotalBytes), labels...)
		s.gauge("yakt_broker_disk_free_bytes", "What the broker may still write there.", float64(d.FreeBytes), labels...)
		s.flag("yakt_broker_disk_filling", "1 while the status warns of that disk.", d.Filling, labels...)
		if d.FullInSeconds > 0 {
			s.gauge("yakt_broker_disk_full_in_seconds", "When that disk is full at its recent growth, if it grows.",
				float64(d.FullInSeconds), labels...)
		}
	}
	s.gauge("yakt_brokers_unchecked", "Unfenced brokers that do not tell how full their disks are.", float64(len(w.Unchecked)))
	held := slices.DeleteFunc(slices.Clone(w.Intents), func(i query.Intent) bool { return !i.Held })
	s.gauge("yakt_policy_held_back", "Brokers that a policy should repair or relieve, but may not.", float64(len(held)))
}

// countUnpreferred counts the partitions that their preferred leader should lead, and does not.
func countUnpreferred(img *image.Image) int {
	n := img.NumUnpreferred()
	if demoted := query.Demoted(img); len(demoted) > 0 {
		img.EachUnpreferred(image.Place{}, func(_ *image.Topic, _ int32, p *image.Partition) bool {
			if demoted[p.Preferred()] && p.HasLeader() {
				n--
			}
			return true
		})
	}
	return n
}

// addProcess adds the metrics that need no log.
func (s *scrape) addProcess() {
	s.flag("yakt_ready", "1 if this node can serve requests. Otherwise /readyz has the reason.", s.node.Ready)
	s.counter("yakt_dropped_log_lines_total", "Lines that are missing in the log, because its reader has stalled.",
		float64(s.node.DroppedLines))
	s.counter("yakt_request_panics_total", "Requests that have failed because of a bug. The log has the stack.",
		float64(s.node.Panics))
	for listener, expiry := range s.node.Certificates {
		s.gauge("yakt_certificate_expiry_timestamp_seconds",
			"When the first certificate in the chain of a listener expires.", float64(expiry.Unix()), "listener", listener)
	}
	b := version.Current()
	s.gauge("yakt_build_info", "Version of this program. The value is always 1.", 1,
		"goversion", runtime.Version(), "revision", cmp.Or(b.Commit, "unknown"), "version", b.Version)
}
