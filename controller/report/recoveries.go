package report

import (
	"time"

	"yakt/controller/image"
	"yakt/controller/internal/stored"
	"yakt/records"
)

// IsCrashedLastMember reports whether a broker has restarted uncleanly as the last member of an ISR, and the election has yet to
// compare its log. Meanwhile the broker may be fenced, or restart cleanly.
func IsCrashedLastMember(img *image.Image, broker int32) bool {
	return stored.CrashedMarks.Of(broker).Exists(img)
}

// Recoveries is the active controller's report on the elections that go by the replicas' logs
// (docs/design/elections.md#unclean-recovery-elects-the-best-log).
type Recoveries struct {
	// Total counts the partitions whose logs have not given them a leader so far.
	Total int `json:"total,omitzero"`
	// Partitions has the first of those.
	Partitions []Recovery `json:"partitions,omitempty"`
	// Required counts for each broker the partitions that have it in Recovery.Required, also those that are not listed.
	Required map[int32]int `json:"required,omitempty"`
	// Limited says that an operator has limited the wait for those brokers.
	Limited bool `json:"limited,omitempty"`
	// Restored counts those of Total that wait after a restore.
	Restored RestoreWaits `json:"restored,omitzero"`
}

// RestoreWaits says why partitions whose metadata may be out of date have no leader yet
// (docs/design/elections.md#a-restore-trusts-no-isr).
type RestoreWaits struct {
	// Awaited counts for each broker the partitions that wait for its log.
	Awaited map[int32]int `json:"awaited,omitempty"`
	// MayHaveMoved counts the partitions of which some logs are empty as after a reassignment. Other logs may still be awaited.
	MayHaveMoved int `json:"mayHaveMoved,omitzero"`
	// Incomparable counts those whose logs are known, but not their leader epochs, which would prove one the best.
	Incomparable int `json:"incomparable,omitzero"`
	// Purged counts those in which a log without records ends after one with records, and no epoch can tell which is newer.
	Purged int `json:"purged,omitzero"`
}

// Recovery is the state of one such election.
type Recovery struct {
	TopicID   records.UUID `json:"topicId"`
	Partition int32        `json:"partition"`
	// Awaited has the brokers for which it waits. Without any, an operator has to decide.
	Awaited []int32 `json:"awaited,omitempty"`
	// Required has those of them without which an election could lose acknowledged records. The ordinary timeout does not
	// run until they are back.
	Required []int32 `json:"required,omitempty"`
	// Until is when it goes on without the awaited brokers. It is zero if it never does.
	Until time.Time `json:"until,omitzero"`
	// ForStartup says that Until is the limit that an operator has set with yakt.unclean.recovery.startup.timeout.ms.
	ForStartup bool `json:"forStartup,omitempty"`
	// Best is the running replica with the best known log, which would lead if the wait ended now. It may be nil.
	Best *int32 `json:"best,omitempty"`
	// Skipped has the brokers whose logs are unknown, and for which it does not wait.
	Skipped []int32 `json:"skipped,omitempty"`
	// MayHaveMoved says that the partition waits after a restore, and that some of its logs are empty as after a reassignment.
	MayHaveMoved bool `json:"mayHaveMoved,omitzero"`
	// Purged says that the partition is one of RestoreWaits.Purged.
	Purged bool `json:"purged,omitzero"`
	// Logs describes the log of each replica, as a part of a sentence.
	Logs string `json:"logs"`
}
