package stored

// This file lists all stored keys. Other releases read them too, so neither a name nor a format may change. A release skips
// what it does not understand, and leaves it stored.
//
// Begin each new key with "policy.", even if it is no policy. Older releases ignore an unknown key only there, and any other
// would wake their balancer.
//
// Numbers are decimal, and the parts of a value are separated by a space. A flag is "true", and counts as set with any value.

// PolicyPrefix begins the keys that an older release ignores unless it knows them.
const PolicyPrefix = Prefix + "policy."

// The balancer's goals.
var (
	// Drains has the brokers that are to end up without replicas.
	Drains = family("drain.", brokerID, drainFormat)
	// Demotes has the brokers that an operator has demoted.
	Demotes = family("demote.", brokerID, flag)
	// Returns has the brokers whose demotion is undone, until they have their leaders back.
	Returns = family("return.", brokerID, flag)
	// Rebalance evens out all topics.
	Rebalance = key("even", flag)
	// ScopedRebalance evens out some topics. Under the key of Rebalance, a release with level 1 would rebalance all of them.
	ScopedRebalance = key("even.in", pair(func(s *Scope) (a, b *string) { return &s.Topics, &s.Except }))
	// Factors has the new replication factors of topics.
	Factors = family("factor.", topicID, positive)
	// Reliefs has the full disk of each broker that relieve.above is relieving.
	Reliefs = family("relieve.", brokerID, reliefFormat)
	// EndedReliefs keeps a relief after its end, until the disk is clearly below the threshold.
	EndedReliefs = family("relieved.", brokerID, reliefFormat)
	// DiskDrains has the log directories that are to end up without replicas. The key must not begin with "drain.", because
	// an older release would take it for the drain of the whole broker.
	DiskDrains = family("disk.", diskFormat, diskDrainFormat)
	// Placements has the path of the directory that a replica is to be in.
	Placements = family("place.", replicaFormat, plainText)
	// AnyPlacement is set as long as there are placements. It stands for all of them as one goal.
	AnyPlacement = key("placements", flag)
)

// The settings of the goals, which are deleted with the last goal at the latest.
var (
	// Confirmed is the leader epoch in which an operator has asked for the goals. They are paused without it, and after a
	// continuation (a migration, recovery or restore) with a later epoch.
	Confirmed = key("confirmed", number[int32]())
	// Rate is the bytes a second that each broker may receive.
	Rate = key("rate", number[int64]())
	// DiskLimit is the percentage of a log directory that moves may fill.
	DiskLimit = key("fill", number[int]())
	// AcceptStalls lets partitions move although they take no writes meanwhile.
	AcceptStalls = key("stalls", flag)
	// Planned is the preview that an operator has agreed to.
	Planned = key("planned", fields("%d %d %t %d", func(w *Work) []any { return []any{&w.Moves, &w.Bytes, &w.Sized, &w.Offset} }))
)

// The balancer's moves, and the configs that it has set for them.
var (
	// Moves has the moves between brokers, without the fields that Origins has.
	Moves = family("move.", partitionKey, moveFormat)
	// Origins says who has asked for a move, and which moves it interrupts. See [Move.ReadOrigin].
	Origins = family("policy.origin.", partitionKey, originFormat)
	// MoveThrottle is about follower.replication.throttled.rate. It is deleted with the last move.
	MoveThrottle = key("throttle", throttleFormat)
	// LocalMoves has the moves within a broker.
	LocalMoves = family("local.", partitionKey, fields("%d %q %q %t %t", func(m *LocalMove) []any {
		return []any{&m.Broker, &m.From, &m.To, &m.Automatic, &m.Cancelled}
	}))
	// LocalThrottle is about replica.alter.log.dirs.io.max.bytes.per.second.
	LocalThrottle = key("throttle.local", throttleFormat)
	// Cordons has the entries that the balancer has added to cordoned.log.dirs.
	Cordons = family("cordon.", diskFormat, fields("%d %q", func(c *Cordon) []any { return []any{&c.BrokerEpoch, &c.Static} }))
)

// Policy returns the key of a policy. Its value is in milliseconds, percent, bytes a second or a count, and that of "hold.until"
// in milliseconds since 1970. Package goals has the names.
func Policy(name string) Key[int64] { return key("policy."+name, number[int64]()) }

// What belongs to the policies.
var (
	// Protections has the names and patterns of the topics that cannot be deleted.
	Protections = family("policy.protect.", plainText, flag)
	// Exemptions has the names and patterns of the topics that no policy may move.
	Exemptions = family("policy.exempt.", plainText, flag)
	// PoliciesConfirmed is like Confirmed, for the policies that move replicas or leaders.
	PoliciesConfirmed = key("policy.confirmed", number[int32]())
	// PoliciesConfirmedExempting is where earlier releases store that while there are exemptions. It is only read and deleted.
	PoliciesConfirmedExempting = key("policy.confirmed.exempting", number[int32]())
	// SickBroker is the demotion by demote.after. There is one key, because that policy handles one broker at a time.
	SickBroker = key("policy.demoted", fields("%d %s %t", func(d *Demotion) []any { return []any{&d.Broker, &d.Cause, &d.HandedOver} }))
	// DemotionCounts has the number of a broker's recent demotions that have ended.
	DemotionCounts = family("policy.demotions.", brokerID, number[int]())
	// ShutdownDelays has the controlled shutdowns that max.shutdown.delay holds back.
	ShutdownDelays = family("policy.shutdown.", brokerID, shutdownDelayFormat)
)

// The values that the controller has chosen by itself. It may change only those. Each key repeats the value that it is about,
// so it loses its effect if somebody chooses another one under a controller that does not know the key.
var (
	// AutoFactors has the replication factors of the topics that were created while brokers were missing.
	AutoFactors = family("policy.growth.topic.", topicID, autoFactorFormat)
	// GrowthPaused is set after a pause of the goals, until a resumption or until no topic has to grow.
	GrowthPaused = key("policy.growth.paused", flag)
	// AutomaticMinISR is the min.insync.replicas of all brokers, while nobody has chosen one.
	AutomaticMinISR = key("policy.minisr.automatic", number[int]())
	// HeldMinISRs has the min.insync.replicas at which a topic is held while its partitions move.
	HeldMinISRs = family("policy.minisr.held.", topicID, number[int]())
)

// The evidence about brokers that the next active controller needs. The brokers need not be registered.
var (
	// RestartedMarks has the brokers that may be in the last known ELR of a partition. marks.go explains the three marks.
	RestartedMarks = family("policy.recovery.restarted.", brokerID, flag)
	// LeftMarks has the brokers that have lately left an ISR for which no last known ELR is kept, or did so just before an
	// outage. The value is the offset of the operation that has last renewed the mark.
	LeftMarks = family("policy.recovery.left.", brokerID, number[int64]())
	// CrashedMarks has the brokers that have restarted uncleanly as the last member of an ISR, and have kept their place there.
	CrashedMarks = family("policy.recovery.crashed.", brokerID, flag)
	// Suspensions has the broker epoch of each process that gets no more routine requests, because two of them are unanswered.
	// Without it, each new active controller would block two more request handlers.
	Suspensions = family("policy.suspended.", brokerID, number[int64]())
	// DeferredPages has the deferred assignments of replicas to log directories. deferred.go explains them.
	DeferredPages = family("policy.deferred.", pageIDFormat, pageFormat)
)

// ClaimPages has the topics, users, quotas and ACLs that each owner has listed. Package owners reads and writes them.
var ClaimPages = family("policy.owner.", claimPageFormat, claimsFormat)

// Package image decodes three keys itself, because a restore writes them and its replay keeps them ready. They are JSON:
//
//	policy.recovery.restore   image.Restore   the latest loss of metadata, while partitions are in doubt
//	policy.recovery.loss      image.Loss      which brokers may follow the log since that loss
//	policy.recovery.lineage   image.Lineage   the sum of all losses

// RecoveryPrefix begins those three keys, the marks, and the keys of earlier releases that package elections deletes.
const RecoveryPrefix = PolicyPrefix + "recovery."

// SuspendedCordon is the one key among the configs of a real broker. It has the paths of a suspended cordon, separated by
// commas. It is stored there so that a starting broker finds its configs changed, and not just absent.
const SuspendedCordon = "yakt.suspended.cordoned.log.dirs"
