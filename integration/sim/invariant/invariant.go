// Package invariant names the invariants of the simulator, and says of which kind each one is. Package sim has their rules.
package invariant

// Kind is either Safety or Progress.
type Kind string

const (
	// Safety covers everything about messages, elections and stored metadata, and any other action or answer that does harm.
	Safety Kind = "safety"
	// Progress covers the rest: work that must end, or be reported, within some time.
	Progress Kind = "progress"
)

// Invariant is one of this package's constants. It prints as its name.
type Invariant interface{ Kind() Kind }

type safety string

// Kind implements Invariant.
func (safety) Kind() Kind { return Safety }

type progress string

// Kind implements Invariant.
func (progress) Kind() Kind { return Progress }

// The metadata log, and the images that nodes build from it.
const (
	OffsetsDense                safety = "offsets-dense"
	EpochsMonotonic             safety = "epochs-monotonic"
	EpochsOpenWithTheirLeader   safety = "epochs-open-with-their-leader"
	OneLeaderPerEpoch           safety = "one-leader-per-epoch"
	TimestampsIncrease          safety = "timestamps-increase"
	TimestampsReturnToTheClock  safety = "timestamps-return-to-the-clock"
	BatchesWellFormed           safety = "batches-well-formed"
	RecordsReplayable           safety = "records-replayable"
	OperationsWhole             safety = "operations-whole"
	TransactionsAreWhole        safety = "transactions-are-whole"
	TransactionsBeginBatches    safety = "transactions-begin-batches"
	UnacknowledgedWholeOrAbsent safety = "unacknowledged-whole-or-absent"
	PublishedIsCommitted        safety = "published-is-committed"
	AdoptEqualsReplay           safety = "adopt-equals-replay"
	NodesAgree                  safety = "nodes-agree"
	CheckpointRestoresTheImage  safety = "checkpoint-restores-the-image"
	ReserveIsForBrokers         safety = "reserve-is-for-brokers"
	NothingPanics               safety = "nothing-panics"
	NeverBlocks                 safety = "never-blocks"
	OnlyTasksWait               safety = "only-tasks-wait"
)

// Responses.
const (
	AcknowledgedSurvives                safety = "acknowledged-survives"
	AnswersAreTrue                      safety = "answers-are-true"
	AnswersAreExpected                  safety = "answers-are-expected"
	AnsweredOnce                        safety = "answered-once"
	ResponsesInOrder                    safety = "responses-in-order"
	HistoriesLinearizable               safety = "histories-linearizable"
	ReadsAreOfOneState                  safety = "reads-are-of-one-state"
	ReadsNeverGoBack                    safety = "reads-never-go-back"
	ProducerIDBlocksNeverOverlap        safety = "producer-id-blocks-never-overlap"
	OnlySteadyHeartbeatsSkipTheMajority safety = "only-steady-heartbeats-skip-the-majority"
	DeposedLeadersFallSilent            safety = "deposed-leaders-fall-silent"
)

// Applies.
const (
	AppliesAreAllOrNothing      safety = "applies-are-all-or-nothing"
	AcknowledgedAppliesAreWhole safety = "acknowledged-applies-are-whole"
	OwnersKeepTheirObjects      safety = "owners-keep-their-objects"
)

// The brokers' copies of the metadata log.
const (
	ObserversReadTheLog       safety = "observers-read-the-log"
	CommittedIsNeverTruncated safety = "committed-is-never-truncated"
	HighWatermarkNeverFalls   safety = "high-watermark-never-falls"
	HistoriesNeverMix         safety = "histories-never-mix"
	OnlySecondClustersStop    safety = "only-second-clusters-stop"
)

// Registrations and fencing.
const (
	BrokerEpochIsOffset          safety = "broker-epoch-is-offset"
	FencedOnlyWhenSilent         safety = "fenced-only-when-silent"
	ProbesGoToBrokers            safety = "probes-go-to-brokers"
	EarlyFencingNeedsARefusal    safety = "early-fencing-needs-a-refusal"
	EarlyFencingIsLimited        safety = "early-fencing-is-limited"
	EarlyFencingLeavesTwoCopies  safety = "early-fencing-leaves-two-copies"
	CrashedBrokersKeepTheirID    safety = "crashed-brokers-keep-their-id"
	DeathsKeepTheirOrder         safety = "deaths-keep-their-order"
	StepsKeepTheOrderOfDeaths    safety = "steps-keep-the-order-of-deaths"
	UnheardBrokersInheritNothing safety = "unheard-brokers-inherit-nothing"
)

// The state of a partition.
const (
	LeaderEpochRule             safety = "leader-epoch-rule"
	PartitionEpochPlusOne       safety = "partition-epoch-plus-one"
	LeaderInISR                 safety = "leader-in-isr"
	LeaderDirectoryOnline       safety = "leader-directory-online"
	FencedBrokersLeadNothing    safety = "fenced-brokers-lead-nothing"
	ISRWithinReplicas           safety = "isr-within-replicas"
	ISRGrowsByItsLeader         safety = "isr-grows-by-its-leader"
	InSyncReplicasCanLead       safety = "in-sync-replicas-can-lead"
	ELROutsideISR               safety = "elr-outside-isr"
	ELRBelowMinISR              safety = "elr-below-min-isr"
	ELRKeepsLeavingReplicas     safety = "elr-keeps-leaving-replicas"
	ACandidateRemains           safety = "a-candidate-remains"
	ReassignedWithinReplicas    safety = "reassigned-within-replicas"
	ReassignmentEndsInItsTarget safety = "reassignment-ends-in-its-target"
	DirectoriesStay             safety = "directories-stay"
	MarksAreCleared             safety = "marks-are-cleared"
)

// Who is elected.
const (
	ElectionsAreClean               safety = "elections-are-clean"
	UncleanElectionsAwaitTheSession safety = "unclean-elections-await-the-session"
	NoWorseLogWins                  safety = "no-worse-log-wins"
	StartingBrokersAreAwaited       safety = "starting-brokers-are-awaited"
	RecentReplicasAreAwaited        safety = "recent-replicas-are-awaited"
	BalanceElectsPreferredLeaders   safety = "balance-elects-preferred-leaders"
	HungLeadersKeepTheirPartitions  safety = "hung-leaders-keep-their-partitions"
)

// When an election must happen.
const (
	LeaderlessOnlyWithoutCandidate safety = "leaderless-only-without-candidate"
	ElectionsNeedNoTimer           safety = "elections-need-no-timer"
	ThreeReplicasFailOverEarly     safety = "three-replicas-fail-over-early"
	WaitsForLogsEnd                safety = "waits-for-logs-end"
	OnlyOldDisksAreAwaited         safety = "only-old-disks-are-awaited"
	ReturningBrokersEndTheOutage   safety = "returning-brokers-end-the-outage"
	OperatorsEndAnyWait            safety = "operators-end-any-wait"
	RestoreWaitsEnd                safety = "restore-waits-end"
	LeadersReturn                  safety = "leaders-return"
	LeadershipReturns              safety = "leadership-returns"
	DueElectionsHappen             safety = "due-elections-happen"
	HandoversAreIndependent        safety = "handovers-are-independent"
	RestartedBrokersLeadEarly      safety = "restarted-brokers-lead-early"
)

// Messages.
const (
	FewCrashesLoseNothing         safety = "few-crashes-lose-nothing"
	SurvivingRecordsAreFound      safety = "surviving-records-are-found"
	CoveredTopicsLoseNothing      safety = "covered-topics-lose-nothing"
	LostRecordsHaveAnEvent        safety = "lost-records-have-an-event"
	EmptyDisksWipeNothing         safety = "empty-disks-wipe-nothing"
	GoalsLoseNoRecords            safety = "goals-lose-no-records"
	LateAnswersLoseNoRecords      safety = "late-answers-lose-no-records"
	RollingRestartsRefuseNoWrites safety = "rolling-restarts-refuse-no-writes"
)

// Restores, and losses of metadata.
const (
	RestoresLoseNothing           safety = "restores-lose-nothing"
	PartitionsInDoubtStay         safety = "partitions-in-doubt-stay"
	OnlyLostRecordsMakeWait       safety = "only-lost-records-make-wait"
	LossesNeedAWitness            safety = "losses-need-a-witness"
	SnapshotsAreNoticed           safety = "snapshots-are-noticed"
	NoOlderMetadataWithoutConsent safety = "no-older-metadata-without-consent"
	AllWaitWhileOneIsAhead        safety = "all-wait-while-one-is-ahead"
	ProducersLoseNothing          safety = "producers-lose-nothing"
	LeaderEpochsNeverGoBack       safety = "leader-epochs-never-go-back"
)

// Answers on which an operator relies.
const (
	OKMeansItWorks             safety = "ok-means-it-works"
	YesMeansNoHarm             safety = "yes-means-no-harm"
	VerdictsMatchTheConditions safety = "verdicts-match-the-conditions"
	FetchingBrokersAreNotDown  safety = "fetching-brokers-are-not-down"
	ReachedMeansReached        safety = "reached-means-reached"
	ReachedMeansRemovable      safety = "reached-means-removable"
	AbandonedCopiesAreNamed    safety = "abandoned-copies-are-named"
)

// The balancer's moves.
const (
	MovesKeepPartitionsSafe  safety = "moves-keep-partitions-safe"
	MovesAreThrottled        safety = "moves-are-throttled"
	NoThrottleRemains        safety = "no-throttle-remains"
	NothingMovesUnasked      safety = "nothing-moves-unasked"
	OthersReassignmentsStay  safety = "others-reassignments-stay"
	DrainedBrokersGetNothing safety = "drained-brokers-get-nothing"
)

// Disks.
const (
	DrainsFillNoDisk             safety = "drains-fill-no-disk"
	FewLocalMovesRun             safety = "few-local-moves-run"
	LocalMovesNeedAGoal          safety = "local-moves-need-a-goal"
	LocalMovesAreThrottled       safety = "local-moves-are-throttled"
	BadDisksGetNoLocalMoves      safety = "bad-disks-get-no-local-moves"
	RiskyLocalMovesNeedConsent   safety = "risky-local-moves-need-consent"
	OldBrokersFinishTheirMoves   safety = "old-brokers-finish-their-moves"
	AbandonedCopiesEndTheirMoves safety = "abandoned-copies-end-their-moves"
	CordonsNamePresentDisks      safety = "cordons-name-present-disks"
	HungDisksBlockFewHandlers    safety = "hung-disks-block-few-handlers"
)

// Repairs and reliefs.
const (
	PoliciesKeepRacks            safety = "policies-keep-racks"
	PoliciesKeepPreferredLeaders safety = "policies-keep-preferred-leaders"
	PoliciesStopNoWrites         safety = "policies-stop-no-writes"
	PoliciesFillNoDisk           safety = "policies-fill-no-disk"
	PoliciesWaitForOutages       safety = "policies-wait-for-outages"
	RepairsWaitTheirTime         safety = "repairs-wait-their-time"
	ExemptTopicsStay             safety = "exempt-topics-stay"
	SecondCopiesStay             safety = "second-copies-stay"
)

// Demotions.
const (
	OnlySickBrokersAreDemoted    safety = "only-sick-brokers-are-demoted"
	SeveralSuspectsStopDemotions safety = "several-suspects-stop-demotions"
	OneBrokerIsDemoted           safety = "one-broker-is-demoted"
	WindowsStopDemotions         safety = "windows-stop-demotions"
	DemotionsElectFromTheISR     safety = "demotions-elect-from-the-isr"
	DemotionsKeepTheMinimum      safety = "demotions-keep-the-minimum"
	DemotionsOutlastTheSickness  safety = "demotions-outlast-the-sickness"
	RelapsesWaitLonger           safety = "relapses-wait-longer"
)

// The cluster recovers, by itself or by the steps that the status names.
const (
	RecoversWithinBound       progress = "recovers-within-bound"
	RemediesEndTheirChecks    progress = "remedies-end-their-checks"
	RestoreWaitsNameTheirStep progress = "restore-waits-name-their-step"
	LossWaitsEnd              progress = "loss-waits-end"
	LossWaitsNameTheirStep    progress = "loss-waits-name-their-step"
	DelayedShutdownsEnd       progress = "delayed-shutdowns-end"
)

// Goals end.
const (
	DiskDrainsEnd               progress = "disk-drains-end"
	DiskDrainsEndOrSayWhy       progress = "disk-drains-end-or-say-why"
	SlowBrokersHandOver         progress = "slow-brokers-hand-over"
	SufficientRatesAreNotBlamed progress = "sufficient-rates-are-not-blamed"
)

// Policies do their work, or warn.
const (
	DeadBrokersAreRepaired progress = "dead-brokers-are-repaired"
	FullDisksAreRelieved   progress = "full-disks-are-relieved"
	StalledReliefsWarn     progress = "stalled-reliefs-warn"
	PoliciesComeToRest     progress = "policies-come-to-rest"
	FailedMovesBackOff     progress = "failed-moves-back-off"
	NothingSwingsBack      progress = "nothing-swings-back"
	SickBrokersAreDemoted  progress = "sick-brokers-are-demoted"
	WritesResume           progress = "writes-resume"
)
