package sim

import (
	"cmp"
	"fmt"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
	"yakt/integration/sim/invariant"
)

// defect is a deliberate mistake, with the invariant that it breaks.
type defect struct {
	harness.Defect
	invariant invariant.Invariant
}

var defects = []defect{
	{harness.PublishBeforeCommit, invariant.PublishedIsCommitted},
	{harness.Defect{
		Name: "skip-offset-check", // a batch counts at any offset
		File: "records/sequence.go",
		Old:  "case b.BaseOffset() != s.End:",
		New:  "case false:",
	}, invariant.OffsetsDense},
	{harness.Defect{
		Name: "count-cut-off", // the batches of an unfinished transaction count
		File: "records/sequence.go",
		Old:  "if b.leavesTransactionOpen(",
		New:  "if false && b.leavesTransactionOpen(",
	}, invariant.TransactionsAreWhole},
	{harness.Defect{
		Name: "adopt-without-identity", // a leader takes any batch for the one that it proposed
		File: "controller/internal/writer/commit.go",
		Old:  "if !ours {",
		New:  "if false && !ours {",
	}, invariant.AdoptEqualsReplay},
	{harness.Defect{
		Name: "keep-sessions", // a new leader uses the broker sessions of its earlier term
		File: "controller/internal/brokers/liveness/liveness.go",
		Old:  "unfenced = t.restartSessions(now)\n",
		New:  "\n",
	}, invariant.FencedOnlyWhenSilent},
	{harness.Defect{
		Name: "answer-unconfirmed", // a leader answers heartbeats however long ago a majority confirmed it
		File: "controller/broker_heartbeats.go",
		Old:  "!c.log.Confirmed(",
		New:  "false && !c.log.Confirmed(",
	}, invariant.DeposedLeadersFallSilent},
	{harness.Defect{
		Name: "forget-elr", // a fenced broker does not stay eligible
		File: "controller/plan/partition_change.go",
		Old:  "elr = collections.Without(elr, c.transition.lost)\n",
		New:  "elr = collections.Without(collections.Without(elr, c.transition.lost), c.transition.leaving)\n",
	}, invariant.ELRKeepsLeavingReplicas},
	{harness.Defect{
		Name: "keep-partition-epoch", // a change leaves the partition epoch as it was
		File: "controller/image/partition.go",
		Old:  "}\n\tp.partitionEpoch++\n",
		New:  "}\n",
	}, invariant.PartitionEpochPlusOne},
	{harness.Defect{
		Name: "erased-votes", // in the model of raft, a voter with an erased directory still votes
		File: "integration/sim/membership.go",
		Old:  "const erasedVotes = false",
		New:  "const erasedVotes = true",
	}, invariant.AcknowledgedSurvives},
	{harness.Defect{
		Name: "truncate-committed", // a broker with lost records is served as Apache would serve it
		File: "controller/internal/observers/fetch.go",
		Old:  "chosen := s.treatmentOf(replica, from, asked)",
		New:  "chosen := serveNormally",
	}, invariant.CommittedIsNeverTruncated},
	{harness.Defect{
		Name: "tell-waiting", // a broker that waits is told the high watermark of another history
		File: "controller/internal/observers/fetch.go",
		Old:  "s.keepWaiting(replica, from, asked, at)\n",
		New:  "out.HighWatermark = s.log.EndOffset()\n",
	}, invariant.HistoriesNeverMix},
	{harness.Defect{
		Name: "ignore-proof", // brokers wait after a migration that is proven complete
		File: "records/restored.go",
		Old:  " || epoch <= c.Proven",
		New:  "",
	}, invariant.OnlyLostRecordsMakeWait},
	{harness.Defect{
		Name: "believe-strangers", // a broker of another cluster stops a quorum that is still empty
		File: "controller/internal/observers/oldcontrollers.go",
		Old:  "len(s.log.Voters()) > 1",
		New:  "false",
	}, invariant.OnlySecondClustersStop},
	{harness.Defect{
		Name: "skip-search", // no record starts a search for partitions without a leader
		File: "controller/internal/writer/leaderless.go",
		Old:  "if !s.wanted && ",
		New:  "if false && ",
	}, invariant.ElectionsNeedNoTimer},
	{harness.Defect{
		Name: "spare-fencing", // a nearly full disk takes no fencing
		File: "controller/internal/writer/refusals.go",
		Old:  `case "NoOp", `,
		New:  `case "NoOp", "BrokerSessionExpiry", `,
	}, invariant.ReserveIsForBrokers},
	{harness.Defect{
		Name: "elect-unclean-at-once", // unclean elections ignore early fencing
		File: "controller/plan/broker_crashes.go",
		Old:  "if v.Awaited == nil {",
		New:  "if true {",
	}, invariant.UncleanElectionsAwaitTheSession},
	{harness.Defect{
		Name: "end-session-early", // any process may take the id of a broker that was fenced early
		File: "controller/internal/brokers/liveness/sessions.go",
		Old:  "if record.takenForCrashed() {",
		New:  "if false {",
	}, invariant.CrashedBrokersKeepTheirID},
	{harness.Defect{
		Name: "stay-ahead", // the time of a clock that was ahead stays in the log
		File: "controller/internal/writer/timestamps.go",
		Old:  "const maxAhead = 10 * time.Second",
		New:  "const maxAhead = 10_000 * time.Hour",
	}, invariant.TimestampsReturnToTheClock},
	{harness.Defect{
		Name: "trust-any-successor", // early fencing hands a partition to a broker that may be dead
		File: "controller/plan/broker_earlyfencing.go",
		Old:  "!v.survived(broker) || !v.hasOnlineReplica(p, broker)",
		New:  "!v.hasOnlineReplica(p, broker)",
	}, invariant.DeathsKeepTheirOrder},
	{harness.Defect{
		Name: "trust-one-successor", // early fencing leaves a partition to a single replica
		File: "controller/plan/broker_earlyfencing.go",
		Old:  "const minSuccessors = 2",
		New:  "const minSuccessors = 1",
	}, invariant.EarlyFencingLeavesTwoCopies},
	{harness.Defect{
		Name: "keep-leader-epoch", // a leader goes on waiting for a crashed follower that has left its ISR
		File: "controller/plan/partition_change.go",
		Old:  "|| c.newEpochHelpsWrites()",
		New:  "",
	}, invariant.ThreeReplicasFailOverEarly},
	{harness.Defect{
		Name: "hide-last-leader", // the election of the last known leader has no event
		File: "controller/events/risk.go",
		Old:  "return LastKnownLeader",
		New:  `return ""`,
	}, invariant.LostRecordsHaveAnEvent},
	{harness.Defect{
		Name: "ignore-lag", // a broker serves although it gets no metadata
		File: "controller/internal/brokers/liveness/condition.go",
		Old:  "return report.Lagging",
		New:  "return report.Serving",
	}, invariant.YesMeansNoHarm},
	{harness.Defect{
		Name: "ignore-crash", // a broker that has crashed serves until it is fenced
		File: "controller/internal/brokers/liveness/condition.go",
		Old:  "return report.Crashed",
		New:  "return report.Serving",
	}, invariant.OKMeansItWorks},
	{harness.Defect{
		Name: "start-any-replica", // an offline partition asks for one eligible replica, which may have crashed
		File: "httpapi/health/remedy_partitions.go",
		Old:  "needed = with(candidates, p.LastKnownELR[0])",
		New:  "needed = candidates[:1]",
	}, invariant.RemediesEndTheirChecks},
	{harness.Defect{
		Name: "keep-throttle", // a move that has ended stays in the list of throttled replicas
		File: "controller/plan/balancer_throttles.go",
		Old:  "if was.Listed && ",
		New:  "if false && ",
	}, invariant.NoThrottleRemains},
	{harness.Defect{
		Name: "trust-the-isr", // the balancer elects a replica as soon as it is in the ISR
		File: "controller/internal/elections/handover_comparison.go",
		Old:  "return max(q.target.Offset-answer.Offset, 0)",
		New:  "return 0",
	}, invariant.GoalsLoseNoRecords},
	{harness.Defect{
		Name: "drop-in-one-step", // the record that adds the new replica to the ISR also drops the leader
		File: "controller/internal/balance/actions.go",
		Old:  "r.addChange(p, goals.Start, append(slices.Clone(p.Replicas), m.Add))",
		New: "m.FinalReplicas = nil; r.step.After.Moves[p.at] = m; " +
			"r.addChange(p, goals.Start, append(collections.Without(p.Replicas, m.Remove), m.Add))",
	}, invariant.GoalsLoseNoRecords},
	{harness.Defect{
		Name: "progress-by-sizes", // retention at the leader makes a move look slow
		File: "controller/internal/balance/pace.go",
		Old:  "gained > written,",
		New:  "max(last.LeaderSize-last.Size, 0) < max(m.window.first.LeaderSize-m.window.first.Size, 0),",
	}, invariant.SufficientRatesAreNotBlamed},
	{harness.Defect{
		Name: "trust-new-directories", // a replica keeps its claim on an empty disk
		File: "controller/plan/directory_assignment.go",
		Old:  "if (!allNew && len(p.Replicas) > 1) || c.canCompareLogs() || c.isInDoubt() {",
		New:  "if false && !allNew {",
	}, invariant.EmptyDisksWipeNothing},
	{harness.Defect{
		Name: "admit-lost-directories", // a replica is in sync, but cannot lead
		File: "controller/plan/directory_lost.go",
		Old:  "joinersCanLead = false",
		New:  "joinersCanLead = true",
	}, invariant.InSyncReplicasCanLead},
	{harness.Defect{
		Name: "await-new-replicas", // a partition waits although all its replicas are new
		File: "controller/plan/directory_new.go",
		Old:  "return !isNew",
		New:  "return true || isNew",
	}, invariant.OnlyOldDisksAreAwaited},
	{harness.Defect{
		Name: "wait-after-each-deletion", // each deleted topic renews the wait of a relief
		File: "controller/internal/balance/policies/relief.go",
		Old:  "if usage < disk.dir.BytesAt(",
		New:  "if p.Cluster.Now.Sub(p.engine.lastShrink[disk.broker]) < DeletionDelay || usage < disk.dir.BytesAt(",
	}, invariant.FullDisksAreRelieved},
	{harness.Defect{
		Name: "stall-with-a-note", // a relief that can move nothing only says that it waits
		File: "controller/internal/balance/policies/relief.go",
		Old:  "return heldBack(intent, p.whyNothingMoves(disk, result))",
		New:  "intent.Reason = p.whyNothingMoves(disk, result); return intent",
	}, invariant.StalledReliefsWarn},
	{harness.Defect{
		Name: "wait-for-each-follower", // a follower that lags anywhere stops all reliefs
		File: "controller/internal/balance/policies/holds.go",
		Old:  "return whySizesAreUnfit(v)",
		New:  "if dead == goals.None && v.UnderReplicated > 0 { return v.UnderReplicatedNote() }; return whySizesAreUnfit(v)",
	}, invariant.FullDisksAreRelieved},
	{harness.Defect{
		Name: "count-registrations", // each start of a broker resets the countdown to its repair
		File: "controller/internal/balance/policies/countdown.go",
		Old:  "count.epoch = epoch",
		New:  "if epoch != count.epoch { *count = countdown{epoch: epoch} }",
	}, invariant.DeadBrokersAreRepaired},
	{harness.Defect{
		Name: "ignore-shared-disks", // two brokers on one file system each get all its room
		File: "controller/internal/balance/automatic.go",
		Old:  "bytes += incoming",
		New:  "bytes += 0 * incoming",
	}, invariant.PoliciesFillNoDisk},
	{harness.Defect{
		Name: "forget-failed-moves", // a move that was cancelled starts again at once
		File: "controller/internal/balance/automatic.go",
		Old:  "r.balancer.policies.Setbacks.RecordFailure(p.at, m.Add, cause, r.cluster.Now)",
		New:  "",
	}, invariant.FailedMovesBackOff},
	{harness.Defect{
		Name: "wait-for-the-stranded", // a repair tries no other broker while its new replica may have the second copy
		File: "controller/internal/balance/policies/repairmoves.go",
		Old:  "maxStrandedReplicas = 4",
		New:  "maxStrandedReplicas = 1",
	}, invariant.DeadBrokersAreRepaired},
	{harness.Defect{
		Name: "drop-the-second-copy", // a repair takes that replica back instead
		File: "controller/internal/balance/workplan/cluster.go",
		Old:  "return hasLeftISR && ",
		New:  "return false && hasLeftISR && ",
	}, invariant.SecondCopiesStay},
	{harness.Defect{
		Name: "hand-over-to-the-unheard", // a broker that only answers pings inherits the partitions of one that stops
		File: "controller/plan/broker_heartbeats.go",
		Old:  "v.ShutdownsWait != nil && ",
		New:  "false && ",
	}, invariant.UnheardBrokersInheritNothing},
	{harness.Defect{
		Name: "ask-only-running-replicas", // an election does not wait for a broker that has yet to start
		File: "controller/internal/rules/bestlog/election.go",
		Old:  "return e.Stage < r.waitEndsAt() && ",
		New:  "return r.Runs && e.Stage < r.waitEndsAt() && ",
	}, invariant.SurvivingRecordsAreFound},
	{harness.Defect{
		Name: "forget-starting-brokers", // a new active controller takes a fenced broker for down before it could hear it
		File: "controller/report/predicates.go",
		Old:  " || s.MayBeStarting",
		New:  "",
	}, invariant.StartingBrokersAreAwaited},
	{harness.Defect{
		Name: "write-no-mark", // a replica that has restarted uncleanly gets only the timeout
		File: "controller/plan/elr_lastknown.go",
		Old:  "if !v.isMarked(id) {",
		New:  "if false {",
	}, invariant.SurvivingRecordsAreFound},
	{harness.Defect{
		Name: "clear-mark-early", // a mark goes once its broker is unfenced, so it does not cover the next restart
		File: "controller/plan/elr_lastknown.go",
		Old:  "delete(unneeded, id)",
		New:  "if b, ok := v.Image.Broker(id); ok && b.Fenced { delete(unneeded, id) }",
	}, invariant.SurvivingRecordsAreFound},
	{harness.Defect{
		Name: "skip-silent-replicas", // a required replica whose route is late gets only the timeout
		File: "controller/internal/rules/bestlog/election.go",
		Old:  "isRead := r.Log != nil && !r.Unfinished",
		New:  "isRead := true",
	}, invariant.RecentReplicasAreAwaited},
	{harness.Defect{
		Name: "forget-departures", // with a minimum of 1, a replica that has crashed with the leader gets only the timeout
		File: "controller/plan/elr_recentisr.go",
		Old:  "registered && !b.Manual()",
		New:  "registered && b.Manual()",
	}, invariant.RecentReplicasAreAwaited},
	{harness.Defect{
		Name: "trust-the-last-member", // without ELR, it leads again after a crash, and no logs are compared
		File: "controller/plan/elr_recentisr.go",
		Old:  "return append(recs, stored.CrashedMarks.Of(broker).Set(true))",
		New:  "return recs",
	}, invariant.RecentReplicasAreAwaited},
	{harness.Defect{
		Name: "cover-unclean-topics", // a topic is reported as covered although the controller's file allows unclean elections
		File: "httpapi/health/guarantee/judge.go",
		Old:  " && f.Settings[controller].UncleanElection",
		New:  " && false",
	}, invariant.VerdictsMatchTheConditions},
	{harness.Defect{
		Name: "keep-marks", // a mark stays although the cluster has healed
		File: "controller/plan/elr_lastknown.go",
		Old:  "if len(unneeded) == 0 {",
		New:  "if true {",
	}, invariant.MarksAreCleared},
	{harness.Defect{
		Name: "prefer-earlier-epochs", // the log of a deposed leader beats that of its successor
		File: "controller/internal/elections/recovery_logrequests.go",
		Old:  "answer.SetLog(response.Log)\n",
		New:  "e := 99 - response.Log.MinEpoch; answer.SetLog(bestlog.Log{End: response.Log.End, MinEpoch: e, MaxEpoch: e})\n",
	}, invariant.NoWorseLogWins},
	{harness.Defect{
		Name: "never-time-out", // the timeout starts again in each round
		File: "controller/internal/elections/recovery_timeout.go",
		Old:  "if outcome.EndsAt > bestlog.TimedOut {",
		New:  "if true {",
	}, invariant.WaitsForLogsEnd},
	{harness.Defect{
		Name: "ignore-fetches", // a broker that starts without heartbeats counts as down
		File: "httpapi/health/cluster_nodes.go",
		Old:  "if account.Fetching {",
		New:  "if false {",
	}, invariant.FetchingBrokersAreNotDown},
	{harness.Defect{
		Name: "interleave-fencings", // a fencing begins after the first step of the one before it
		File: "controller/internal/writer/departures.go",
		Old:  "continues := op.continuesAfter(step)",
		New:  "continues := false",
	}, invariant.StepsKeepTheOrderOfDeaths},
	{harness.Defect{
		Name: "restart-the-delay", // a new active controller delays a shutdown for the whole time again
		File: "controller/internal/brokers/liveness/shutdowns.go",
		Old:  "now.Add(-earlier.WaitedUntil(now))",
		New:  "now",
	}, invariant.DelayedShutdownsEnd},
	{harness.Defect{
		Name: "blame-busy-leaders", // a leader is replaced although its followers still copy from it
		File: "controller/internal/brokers/demotion/evidence.go",
		Old:  "if elsewhere.Before(",
		New:  "if false && elsewhere.Before(",
	}, invariant.OnlySickBrokersAreDemoted},
	{harness.Defect{
		Name: "demote-serving-brokers", // a stalled broker loses its leaders although they still work
		File: "controller/internal/brokers/demotion/demotion.go",
		Old:  ` && c.whyItMayServe(broker) == ""`,
		New:  "",
	}, invariant.OnlySickBrokersAreDemoted},
	{harness.Defect{
		Name: "ignore-other-suspects", // one of several sick brokers is demoted
		File: "controller/internal/brokers/demotion/evidence.go",
		Old:  "return c.otherSickBroker(suspect)",
		New:  `return ""`,
	}, invariant.SeveralSuspectsStopDemotions},
	{harness.Defect{
		Name: "forget-relapses", // a broker leads again as soon as the first time
		File: "controller/internal/brokers/demotion/recovered.go",
		Old:  "wait *= 2",
		New:  "wait *= 1",
	}, invariant.RelapsesWaitLonger},
	{harness.Defect{
		Name: "never-fall-back", // late answers never suffice for an automatic election
		File: "controller/internal/elections/return_batches.go",
		Old:  "h.NeedsFreshEvidence = !b.dueByTimer[at]",
		New:  "h.NeedsFreshEvidence = true",
	}, invariant.DueElectionsHappen},
	{harness.Defect{
		Name: "fall-back-early", // they suffice before the timer has fired
		File: "controller/internal/elections/return_batches.go",
		Old:  "h.NeedsFreshEvidence = !b.dueByTimer[at]",
		New:  "h.NeedsFreshEvidence = false",
	}, invariant.LateAnswersLoseNoRecords},
	{harness.Defect{
		Name: "overlook-late-lag", // a late answer shows no lag
		File: "controller/internal/elections/handover_comparison.go",
		Old:  "lag > ends.lag {",
		New:  "lag > ends.lag && !cmp.isSlow {",
	}, invariant.LateAnswersLoseNoRecords},
	{harness.Defect{
		Name: "wait-for-the-whole-batch", // a round waits for the answers of slow brokers
		File: "controller/internal/brokers/brokerinfo/poller.go",
		Old:  "maxPollWait = MaxLogEndAge / 8",
		New:  "maxPollWait = time.Minute",
	}, invariant.HandoversAreIndependent},
	{harness.Defect{
		Name: "use-up-the-early-return", // a broker whose partitions are offline seems to have all its leaders
		File: "controller/internal/elections/return.go",
		Old:  " && c.Image.NumLeaderlessOfBroker(id) == 0 {",
		New:  " {",
	}, invariant.RestartedBrokersLeadEarly},
	{harness.Defect{
		Name: "forget-the-suspension", // each new active controller queries a hung broker again
		File: "controller/internal/brokers/brokergate/suspension.go",
		Old:  "return p.suspension.stored || p.anyRepeatingLane",
		New:  "return p.anyRepeatingLane",
	}, invariant.HungDisksBlockFewHandlers},
	{harness.Defect{
		Name: "withhold-nothing", // a broker that has discarded a newer log is served at once
		File: "controller/internal/observers/withheld.go",
		Old:  "state.loss.Withholds(replica, hasLog))",
		New:  "false)",
	}, invariant.NoOlderMetadataWithoutConsent},
	{harness.Defect{
		Name: "admit-without-a-log", // a broker is admitted although it may have discarded a newer log
		File: "controller/plan/restore_admission.go",
		Old:  "(hasLog || !loss.IsOpen())",
		New:  "(hasLog || true)",
	}, invariant.NoOlderMetadataWithoutConsent},
	{harness.Defect{
		Name: "admit-while-one-is-ahead", // the other brokers follow, and cannot follow a second restore
		File: "controller/plan/restore_admission.go",
		Old:  "if len(loss.Ahead) > 0 {",
		New:  "if false {",
	}, invariant.AllWaitWhileOneIsAhead},
	{harness.Defect{
		Name: "ignore-witnesses", // no broker reveals a snapshot
		File: "controller/internal/observers/witnesses.go",
		Old:  "if log.Ahead && IsKafkaNode(from)",
		New:  "if false && IsKafkaNode(from)",
	}, invariant.SnapshotsAreNoticed},
	{harness.Defect{
		Name: "believe-clones", // a broker that the quorum has served counts as a witness
		File: "controller/internal/observers/witnesses.go",
		Old:  "s.run.served[log.Broker] || ",
		New:  "",
	}, invariant.LossesNeedAWitness},
	{harness.Defect{
		Name: "repeat-producer-ids", // an observed loss skips no producer ids
		File: "controller/plan/restore_admission.go",
		Old:  ", lineage.Record(), producerIDs}}",
		New:  ", lineage.Record(), producerIDs}[:3]}",
	}, invariant.ProducersLoseNothing},
	{harness.Defect{
		Name: "repeat-leader-epochs", // an observed loss skips no leader epochs
		File: "controller/plan/restore_admission.go",
		Old:  "lineage.MinLeaderEpoch = restore.Epoch + 1\n",
		New:  "restore.Epoch, lineage.MinLeaderEpoch = img.HighestPartitionEpoch()+1, 0\n",
	}, invariant.LeaderEpochsNeverGoBack},
	{harness.Defect{
		Name: "believe-new-brokers", // a broker that registers before its first Fetch counts as a witness
		File: "controller/broker_heartbeats.go",
		Old:  "c.observers.RecordNewBroker(id)",
		New:  "",
	}, invariant.OnlyLostRecordsMakeWait},
	{harness.Defect{
		Name: "shrink-before-the-loss", // a leader that the lost records have deposed changes its ISR before its first Fetch
		File: "controller/internal/observers/waiting.go",
		Old:  "now) || s.mayPrecedeLoss(req.BrokerID, from)",
		New:  "now)",
	}, invariant.RestoresLoseNothing},
	{harness.Defect{
		Name: "await-blocked-moves", // a repair waits for a move to a disk that looks like its target's, although that never ends
		File: "controller/internal/balance/tasks.go",
		Old:  "moves > r.moveCounts[blocked],",
		New:  "moves > 0,",
	}, invariant.DeadBrokersAreRepaired},
	{harness.Defect{
		Name: "plan-without-a-goal", // the report of a disk's drain counts after its goal has ended
		File: "controller/internal/balance/progress.go",
		Old:  "len(s.DiskDrains) > 0 && last",
		New:  "last",
	}, invariant.DiskDrainsEndOrSayWhy},
	{harness.Defect{
		Name: "trail-in-silence", // a move without offsets may only keep up with its leader for an hour
		File: "controller/internal/balance/pace.go",
		Old:  "const maxTrailTime = 4 * time.Minute",
		New:  "const maxTrailTime = time.Hour",
	}, invariant.StalledReliefsWarn},
}

// testOf has the suite that is meant to break an invariant, unless that is TestSeeds or the defect has a pinned seed.
var testOf = map[invariant.Invariant]string{
	invariant.NoOlderMetadataWithoutConsent: "TestRewinds", invariant.AllWaitWhileOneIsAhead: "TestRewinds",
	invariant.SnapshotsAreNoticed: "TestRewinds", invariant.LossesNeedAWitness: "TestRewinds",
	invariant.ProducersLoseNothing: "TestRewinds", invariant.LeaderEpochsNeverGoBack: "TestRewinds",
	invariant.DeathsKeepTheirOrder: "TestOutages", invariant.LostRecordsHaveAnEvent: "TestOutages",
	invariant.OKMeansItWorks: "TestJudgements", invariant.YesMeansNoHarm: "TestJudgements",
	invariant.RemediesEndTheirChecks: "TestJudgements",
	invariant.NoThrottleRemains:      "TestGoals",
	invariant.GoalsLoseNoRecords:     "TestMoves", invariant.SufficientRatesAreNotBlamed: "TestMoves",
	invariant.EmptyDisksWipeNothing: "TestDisks", invariant.OnlyOldDisksAreAwaited: "TestDisks",
	invariant.FullDisksAreRelieved: "TestPolicies", invariant.DeadBrokersAreRepaired: "TestPolicies",
	invariant.StalledReliefsWarn: "TestPolicies",
	invariant.PoliciesFillNoDisk: "TestPolicies", invariant.FailedMovesBackOff: "TestPolicies", invariant.SecondCopiesStay: "TestPolicies",
	invariant.UnheardBrokersInheritNothing: "TestElections", invariant.SurvivingRecordsAreFound: "TestElections",
	invariant.NoWorseLogWins: "TestElections", invariant.WaitsForLogsEnd: "TestElections",
	invariant.StepsKeepTheOrderOfDeaths: "TestElections", invariant.MarksAreCleared: "TestOutages",
	invariant.FetchingBrokersAreNotDown: "TestOutages", invariant.DelayedShutdownsEnd: "TestRestarts",
	invariant.OnlySickBrokersAreDemoted: "TestSickness", invariant.SeveralSuspectsStopDemotions: "TestSickness",
	invariant.RelapsesWaitLonger: "TestSickness",
	invariant.DueElectionsHappen: "TestSlowness", invariant.HandoversAreIndependent: "TestSlowness",
	invariant.LateAnswersLoseNoRecords: "TestSlowness", invariant.RestartedBrokersLeadEarly: "TestSlowness",
	invariant.HungDisksBlockFewHandlers: "TestSlowness", invariant.VerdictsMatchTheConditions: "TestOutages",
	invariant.RecentReplicasAreAwaited:    "TestElections",
	invariant.EarlyFencingLeavesTwoCopies: "TestKillAndPowerLoss", invariant.ThreeReplicasFailOverEarly: "TestKillAndPowerLoss",
}

// TestDefectsMatchTheSources fails when a source has changed so that a defect can no longer be
// built.
func TestDefectsMatchTheSources(t *testing.T) {
	for _, d := range defects {
		if _, err := d.Overlay(t.TempDir()); err != nil {
			t.Error(err)
		}
	}
}

// defectSeeds limits the search for a defect. Any change of the controller gives each seed another
// course, so a rare fault moves from seed to seed.
const defectSeeds = 300

// TestDefectsAreCaught builds the simulator with one defect at a time. Its pinned seed must break the invariant, or if it has none,
// one of the first seeds. With a higher -seeds, it searches further.
func TestDefectsAreCaught(t *testing.T) {
	tier.Soak(t, "defects")
	for _, d := range defects {
		t.Run(d.Name, func(t *testing.T) {
			overlay, err := d.Overlay(t.TempDir())
			if err != nil {
				t.Fatal(err)
			}

			name := cmp.Or(testOf[d.invariant], "TestSeeds")
			if p, isPinned := pinOf(d.Name); isPinned {
				name = p.suite
				if seedThatBreaks(t, d.invariant, overlay, name, p.seed, p.seed) != 0 {
					return
				}
				t.Errorf("the pinned seed %d no longer catches the defect; pin another one", p.seed)
			}

			last := uint64(max(defectSeeds, *seedsFlag))
			seed := seedThatBreaks(t, d.invariant, overlay, name, 1, last)
			if seed == 0 {
				t.Fatalf("no seed up to %d breaks %s; -seeds raises that limit", last, d.invariant)
			}
			t.Logf("seed %d breaks %s", seed, d.invariant)
		})
	}
}

var failureLine = regexp.MustCompile(`seed (\d+), step \d+: the \w+ invariant ([a-z-]+) is broken`)

// seedThatBreaks runs some seeds of a suite with an overlay, and returns the first that breaks an invariant, or 0. Earlier ones may
// break another.
func seedThatBreaks(t *testing.T, wanted invariant.Invariant, overlay, suite string, first, last uint64) uint64 {
	test := strings.Fields(suite)
	for first <= last {
		args := []string{"test", "-vet=off", "-timeout", "0", "-overlay", overlay, "-run", "^" + test[0] + "$", "."}
		seeds := []string{"-from", fmt.Sprint(first), "-seeds", fmt.Sprint(last - first + 1)}
		out, err := exec.Command("go", slices.Concat(args, test[1:], seeds)...).CombinedOutput()
		if err == nil {
			break
		}

		failures := failureLine.FindAllStringSubmatch(string(out), -1)
		if failures == nil {
			t.Fatalf("the run fails without the name of an invariant:\n%s", out)
		}
		for _, failure := range failures {
			seed, _ := strconv.ParseUint(failure[1], 10, 64)
			if failure[2] == fmt.Sprint(wanted) {
				return seed
			}
			t.Log(failure[0])
			first = seed + 1
		}
	}
	return 0
}
