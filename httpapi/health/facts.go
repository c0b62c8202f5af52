package health

// This file has the input of the checks, apart from the metadata image. The image can look better than the cluster
// is: a dead broker stays in its ISRs until it is fenced, and nothing in it says that a controller's disk is full.
// So the node that answers first asks each controller what it knows.

import (
	"maps"
	"reflect"
	"time"

	"yakt/controller/events"
	"yakt/controller/image"
	"yakt/controller/report"
	"yakt/httpapi/health/guarantee"
	"yakt/records"
	"yakt/records/collections"
)

// Facts has what the image does not know. The node that answers collects them from all members of
// the quorum, so that each node comes to the same verdict. With the zero value, the image alone decides.
type Facts struct {
	Source
	ClusterID string
	// Members has the members of the quorum, in the order of their ids.
	Members []Member
	// LeaderEnd has the high watermark and the epoch of the leader. It is zero if no leader has answered.
	LeaderEnd records.SnapshotID
	// History looks up past events. It is nil if there is no history.
	History History
	// HistoryOff says that the node keeps no history, so that it cannot rule out any event.
	HistoryOff bool
	// AddedPartitions returns the event that last added partitions to a topic, or nil if it knows none. It is nil
	// if there is no history.
	AddedPartitions func(*image.Topic) *events.Event
	// LastUnfencings returns the event that last unfenced each of some brokers. It is nil if there is no history.
	LastUnfencings func(brokers []int32) events.Found[int32]
	// LastDeletion returns when a topic was last deleted, or the zero time if it knows no deletion since a time. It is nil
	// if there is no history.
	LastDeletion func(topic string, since time.Time) time.Time

	// Fetches has the condition of each broker, as far as its position in the metadata log shows that. It is
	// needed if the leader does not fill Node.Brokers, as Apache's controller does not.
	Fetches map[int32]report.Condition
	// OtherClusters has the addresses in this node's settings at which another cluster answers, with
	// the details.
	OtherClusters map[string]string
	// SetAside has the nodes in this node's settings that are no members and are quarantined, with the reasons.
	SetAside map[int32]string
	// Led says that this node works with its leader now, although it could not ask the leader or a majority for
	// their facts. That happens if new connections fail, while the old ones still carry every change.
	Led bool
	// ShadowProblem says why a shadow is behind, if it knows.
	ShadowProblem string
	// ShadowTasks is Node.FailingTasks for the shadow itself.
	ShadowTasks map[string]string
	// QuorumUnknown says that a shadow has found no leader, but cannot rule out that there is one.
	QuorumUnknown bool
	// SuccessorElections is Node.Elections for a YAKt that would replace Apache's active controller. It is nil if that is unknown.
	SuccessorElections *guarantee.Settings
}

// Member is a controller with what it has said about itself.
type Member struct {
	Controller
	// Node is the member's report on itself. It is nil if the member has given none.
	Node *Node
	// Silence is an error text that says why the member is unreachable.
	Silence string
	// Expired says that the reason for the silence is the member's expired certificate.
	Expired bool
	// LoginFails says that the member runs, but that one side refuses the password or the certificate of the other.
	LoginFails bool
	// Starting says that the member accepts connections, but no requests yet.
	Starting bool
	// EmptyDirectory says that the member's node runs, but on an empty data directory.
	EmptyDirectory bool
	// OtherDirectory says that it runs on another data directory than the member's.
	OtherDirectory bool
	// OtherCluster says that a node of another cluster answers at the member's address.
	OtherCluster bool
	// WhyUnknown says why a shadow cannot tell whether the member is healthy. It is empty if the shadow can.
	WhyUnknown string
}

// votes reports whether the member is a voter. A new member is an observer until it has copied the log.
func (m Member) votes() bool { return m.Role != "observer" }

// deniesVoting reports whether the member says that it is no voter. It would then not stand for election, and if it has the
// longest log, no other voter could win either.
func (m Member) deniesVoting() bool { return m.Node != nil && m.Node.NotVoter }

// isQuarantined reports whether the member says that it has taken itself out of the quorum.
func (m Member) isQuarantined() bool { return m.Node != nil && m.Node.SetAside != "" }

// Node is what one controller knows about itself. Controllers exchange it as JSON, and cmd/internal/node/facts.go fills it.
// The zero value of a field must mean that nothing is wrong, because the previous release lacks a new field.
//
// A caller needs DescribeConfigs on the cluster to get a field, unless its tag says that Describe is enough. So a new fact
// reveals no setting by mistake. The other controllers are callers too, and may have only Describe.
type Node struct {
	ID        int32  `json:"id" needs:"Describe"`
	ClusterID string `json:"clusterId" needs:"Describe"`
	// FreeBytes is the free space for the node's data directory. It is nil if that is unknown.
	FreeBytes *uint64 `json:"freeBytes" needs:"Describe"`
	// DiskFull says that only the reserve of that space is left.
	DiskFull bool `json:"diskFull" needs:"Describe"`
	// Certificates says for each listener when its certificate, or one of its CAs, expires.
	Certificates map[string]time.Time `json:"certificates" needs:"Describe"`
	// OldControllers has the addresses at which one of Apache's controllers answers after a migration.
	OldControllers []string `json:"oldControllers" needs:"Describe"`
	// NamedVoters is the number of voters in the node's settings.
	NamedVoters int `json:"namedVoters" needs:"Describe"`
	// StaticVoters is the number of entries in the node's controller.quorum.voters.
	StaticVoters int `json:"staticVoters,omitempty" needs:"Describe"`
	// SetAside says why the node takes no part in the quorum.
	SetAside string `json:"setAside" needs:"Describe"`
	// TakenForCopy says that the node is quarantined because it seems to be a copy, and not for its log. The node that asks
	// derives this from the reason.
	TakenForCopy bool `json:"-"`
	// LostFile says which file has vanished while the node runs. The node is then quarantined too.
	LostFile string `json:"lostFile,omitempty" needs:"Describe"`
	// Unadmitted is set if the node runs at a new address that no leader has admitted. It names that address, and
	// the place where the node's settings list the controllers.
	Unadmitted string `json:"unadmitted" needs:"Describe"`
	// Stuck names the work of the node that stands still.
	Stuck string `json:"stuck" needs:"Describe"`
	// NotVoter says that the node does not count itself a voter, whatever the leader lists.
	NotVoter bool `json:"notVoter,omitempty" needs:"Describe"`
	// CutOff says that the node cannot call, or be called by, a majority.
	CutOff bool `json:"cutOff" needs:"Describe"`
	// Uncalled has the voters that the node cannot call, with the reasons.
	Uncalled map[int32]string `json:"uncalled" needs:"Describe"`
	// Unheard has the voters that the node can call, but that cannot call the node, with the reasons.
	Unheard map[int32]string `json:"unheard" needs:"Describe"`
	// Differing has the voters whose committed log differs from the node's, with the differences.
	Differing map[int32]string `json:"differing" needs:"Describe"`
	// Unresolved has the voters whose host names the node cannot resolve, with the reasons.
	Unresolved map[int32]string `json:"unresolved" needs:"Describe"`
	// Credential says why the node would refuse the credential with which it calls other controllers itself.
	Credential string `json:"credential" needs:"Describe"`
	// Reload says why the node refuses to load its changed certificates.
	Reload string `json:"reload" needs:"Describe"`
	// Panics describes the latest panic of a request, if that is recent.
	Panics string `json:"panics" needs:"Describe"`
	// FailingTasks has the periodic tasks that keep failing, such as "take a snapshot", each with since when and why.
	FailingTasks map[string]string `json:"failingTasks,omitempty" needs:"Describe"`
	// Strangers has the processes that the node refuses, although they have the ids of a member.
	Strangers []Stranger `json:"strangers" needs:"Describe"`
	// Directory is the id of the node's data directory.
	Directory string `json:"directory" needs:"Describe"`
	// EndOffset is where the log in that directory ends, committed or not.
	EndOffset int64 `json:"endOffset" needs:"Describe"`
	// BrokersAhead has the brokers whose metadata logs have records that the node lacks.
	BrokersAhead []report.BrokerAhead `json:"brokersAhead" needs:"Describe"`
	// Refused has the brokers that the node has lately refused.
	Refused []report.RefusedBroker `json:"refused" needs:"Describe"`
	// Redirected has the nodes of Kafka that keep asking the node for the metadata log, although it names the leader to them.
	Redirected []int32 `json:"redirected,omitempty" needs:"Describe"`
	// RefusedTopics has the internal topics that the node keeps refusing to create.
	RefusedTopics []RefusedTopic `json:"refusedTopics" needs:"Describe"`
	// UnplacedTopics has the other topics that the node keeps refusing, because too few brokers can take their replicas.
	UnplacedTopics []RefusedTopic `json:"unplacedTopics" needs:"Describe"`
	// Snapshots says how far each controller is to which the node sends a snapshot, as the end of a sentence about it. The
	// node need not be active: a new leader is not, while its majority needs such a controller.
	Snapshots map[int32]string `json:"snapshots,omitempty" needs:"Describe"`
	// Version names the node's build.
	Version string `json:"version" needs:"Describe"`
	// Settings has the values in effect that all controllers should have in common, by key. An empty one is not set.
	Settings map[string]string `json:"settings"`
	// Elections has the settings on which the guarantee depends. It is nil if the node that asks may not read them.
	Elections *guarantee.Settings `json:"elections,omitempty"`
	// NoAuthorizer says that the node allows every request.
	NoAuthorizer bool `json:"noAuthorizer,omitempty" needs:"Describe"`
	// Overridden has the node's settings for which the cluster stores something else.
	Overridden []Override `json:"overridden"`
	// FailedLogins has the logins that keep failing at the node.
	FailedLogins []FailedLogin `json:"failedLogins" needs:"Describe"`
	// BrokerLogins has the latest login of each broker whose heartbeats the node has accepted, in whichever term.
	BrokerLogins map[int32]BrokerLogin `json:"brokerLogins" needs:"Describe"`
	// LogAccess has the node's checks of its own access to the brokers' logs, by broker id.
	LogAccess map[int32]report.LogAccess `json:"logAccess,omitempty" needs:"Describe"`

	// Only the active controller reports the following.

	// Active says that the node is the active controller. A leader is not yet active just after its election.
	Active bool `json:"active" needs:"Describe"`
	// OnlyFetching has the brokers from which nothing but fetches arrives.
	OnlyFetching []Fetcher `json:"onlyFetching" needs:"Describe"`
	// BrokersWithoutACL has the principals of the brokers that only allow.everyone.if.no.acl.found admits.
	BrokersWithoutACL map[int32]string `json:"brokersWithoutAcl" needs:"Describe"`
	// AuthorizingBrokers has the brokers with an authorizer, each with the evidence.
	AuthorizingBrokers map[int32]string `json:"authorizingBrokers,omitempty" needs:"Describe"`
	// BrokersWithoutAuthorizer has the sorted ids of the brokers that are known to have none, or only report.UnnamedBroker.
	BrokersWithoutAuthorizer []int32 `json:"brokersWithoutAuthorizer,omitempty"`
	// BrokersWithOwnDefaultFactor has the brokers before Kafka 4.3 that give automatic topics one replica by default.
	BrokersWithOwnDefaultFactor []int32 `json:"brokersWithOwnDefaultFactor,omitempty"`
	// BrokerOverrides has the brokers whose own min.insync.replicas is higher than the stored one.
	BrokerOverrides map[int32]Override `json:"brokerOverrides"`
	// IgnoredBrokerKeys has each broker's keys that count only on the controllers. Stored is the node's own, different value.
	IgnoredBrokerKeys map[int32][]Override `json:"ignoredBrokerKeys,omitempty"`
	// BrokerMinISRs compares the min.insync.replicas of the brokers with the stored one.
	BrokerMinISRs map[int32]report.BrokerMinISR `json:"brokerMinIsrs"`
	// ConfigsNotApplied has the names of the stored configs that some brokers do not apply. Those are nil if the caller may not see them.
	ConfigsNotApplied map[int32][]string `json:"configsNotApplied,omitempty"`
	// BrokerCertificates says when the certificates of the running brokers expire, by broker id and listener name.
	BrokerCertificates map[int32]map[string]time.Time `json:"brokerCertificates,omitempty" needs:"Describe"`
	// Learners has the members that do not vote yet.
	Learners []int32 `json:"learners" needs:"Describe"`
	// WaitingBrokers has the brokers that know metadata records which the controllers have lost.
	WaitingBrokers []int32 `json:"waitingBrokers" needs:"Describe"`
	// ShownLogs has the positions of the brokers that get no metadata records.
	ShownLogs []report.ShownLog `json:"shownLogs,omitempty" needs:"Describe"`
	// ServedBrokers has the brokers that have got records since the voters started. The standbys keep them for a failover.
	ServedBrokers []int32 `json:"servedBrokers,omitempty" needs:"Describe"`

	// Brokers has what the node knows about each broker.
	Brokers map[int32]report.BrokerStatus `json:"brokers" needs:"Describe"`
	// LeaderReturns has the running brokers that wait for automatic preferred leader elections.
	LeaderReturns []report.LeaderReturn `json:"leaderReturns,omitempty" needs:"Describe"`
	// Goals says how far the balancer is.
	Goals *report.Progress `json:"goals" needs:"Describe"`
	// Watch has the brokers' disks, and what the policies are about to do.
	Watch *report.Watch `json:"watch" needs:"Describe"`
	// PendingDefaults has the defaults that have yet to follow the cluster.
	PendingDefaults report.PendingDefaults `json:"pendingDefaults,omitzero" needs:"Describe"`
	// Recoveries has the elections that go by the replicas' logs. It is nil if the node holds no such elections.
	Recoveries *report.Recoveries `json:"recoveries" needs:"Describe"`
	// RecoveryOff says that the node's settings turn those elections off.
	RecoveryOff bool `json:"recoveryOff,omitempty" needs:"Describe"`
}

// WithoutConfigs returns the facts for a caller that may describe the cluster, but not its configs. The findings about
// configs stay without their values, so that the verdict does not depend on the caller.
func (n Node) WithoutConfigs() Node {
	shown := n
	for field, value := range reflect.ValueOf(&shown).Elem().Fields() {
		if field.Tag.Get("needs") != "Describe" {
			value.SetZero()
		}
	}

	if len(n.BrokersWithoutAuthorizer) > 0 {
		shown.BrokersWithoutAuthorizer = []int32{report.UnnamedBroker}
	}
	for id := range n.ConfigsNotApplied {
		collections.Put(&shown.ConfigsNotApplied, id, nil)
	}
	shown.BrokerMinISRs = maps.Clone(n.BrokerMinISRs)
	for id, minISR := range n.BrokerMinISRs {
		shown.BrokerMinISRs[id] = report.BrokerMinISR{TooLow: minISR.TooLow, Unreadable: minISR.Unreadable}
	}
	return shown
}

// Stranger is a process that has the ids of a member, but is refused at its address. It may be that member after a
// move, or it may run on a copy of the member's data directory.
type Stranger struct {
	ID      int32  `json:"id"`
	Address string `json:"address"`
	// Why is the reason for the refusal.
	Why string `json:"why"`
	// Edit is the change of the refusing node's settings that would admit the process. It is empty if none would.
	Edit string `json:"edit"`
}

// RefusedTopic is the latest of a series of refusals to create a topic.
type RefusedTopic struct {
	Topic string `json:"topic"`
	// Broker has asked for the topic.
	Broker int32 `json:"broker"`
	// Reason has the name of Kafka's error, a colon and the message.
	Reason string    `json:"reason"`
	Time   time.Time `json:"time"`
	// Offset is where the metadata ended at that time.
	Offset int64 `json:"offset"`
}

// FailedLogin is the latest of a series of failed logins from one host. Only the host is proved.
type FailedLogin struct {
	Host string `json:"host"`
	// Principal is the user of the logins. It is empty unless that user exists.
	Principal string `json:"principal"`
	// Broker is the registered broker that the client id names, or nil. No client id is sent with a broker's password.
	Broker *int32 `json:"broker"`
	// KafkaNode says that the client behaves as only the nodes of Apache Kafka do.
	KafkaNode bool `json:"kafkaNode"`
	// TLS says that the failure came before any request, so that it could be that of any program on the host.
	TLS    bool      `json:"tls"`
	Reason string    `json:"reason"`
	Time   time.Time `json:"time"`
}

// BrokerLogin describes the connection on which a broker has sent its latest heartbeat to a controller.
type BrokerLogin struct {
	Host      string `json:"host"`
	Principal string `json:"principal"`
	// Since is the time of the first heartbeat on that connection.
	Since time.Time `json:"since"`
	// Outdated says why the password or the certificate of the login may not work again. It is empty if it would.
	Outdated string `json:"outdated,omitzero"`
	// UserDeleted says that the reason is the deletion of the user.
	UserDeleted bool `json:"userDeleted,omitzero"`
}

// History looks up the past, as the functions with the same names in package events do. It returns no errors: a
// lookup that fails finds less.
type History interface {
	LastChanges(topic string, partitions []int32, counts func(events.Partition) bool) events.Found[int32]
	ReassignmentStarts([]events.PartitionID) events.Found[events.PartitionID]
	LastFencings(brokers []int32) events.Found[int32]
	UncleanElections(since time.Time) []events.Event
}

// Sight says what a caller may see of topics and configs.
type Sight struct {
	// Topic reports whether the caller may describe a topic. An answer counts the others, but does not name them.
	Topic func(topic string) bool
	// Configs reports whether the caller may describe the configs of a topic.
	Configs func(topic string) bool
	// ClusterConfigs says that the caller may describe the configs of brokers and controllers.
	ClusterConfigs bool
	// Guarantee reports whether both Topic and Configs are true, quickly enough for a scan. With nil, no verdict is shown.
	Guarantee func(topic string) bool
	// AllTopics says that Guarantee is true for any name.
	AllTopics bool
}

// seesAll is the Sight of a caller with all permissions.
var seesAll = Sight{
	Topic:   func(string) bool { return true },
	Configs: func(string) bool { return true },

	ClusterConfigs: true,
	AllTopics:      true,
}

// Status is the function Status for a caller that may see everything.
func (f Facts) Status(img *image.Image) Report { return Status(img, f, seesAll) }

// Why is Explain for a caller that may see everything.
func (f Facts) Why(img *image.Image, t *image.Topic, partition int32) Why {
	return Explain(img, f, seesAll, t, partition)
}

// CanStop is the function CanStop for a caller that may see everything. It ignores unknown ids.
func (f Facts) CanStop(img *image.Image, ids ...int32) Stop {
	stop, _ := CanStop(img, f, seesAll, ids)
	return stop
}

// wereCollected reports whether the controllers have been asked at all. It is false for the zero Facts, with which the
// checks judge by the image alone.
func (f *Facts) wereCollected() bool { return f.Members != nil || !f.Time.IsZero() }
