package health

import (
	"time"

	"yakt/controller/events"
	"yakt/controller/image"
	"yakt/controller/query"
)

// Facts has what the image does not know. The node that answers collects them from all members of
// the quorum, so that each node comes to the same verdict.
type Facts struct {
	Source
	ClusterID string
	Members   []Member // by id
	History   History  // nil: none

	// Fetches has what the positions of the brokers show, if the leader is too old to give accounts.
	Fetches map[int32]query.Condition
	// OtherClusters has the addresses in this node's settings at which another cluster answers, with
	// the details.
	OtherClusters map[string]string
	// SetAside has the reasons of the nodes in those settings that are no members, and are set aside.
	SetAside map[int32]string
	// Led reports that this node works with its leader now, although it cannot ask that or a majority.
	Led bool
}

// Member is a controller with what it has said about itself.
type Member struct {
	Controller
	Node *Node // nil: it has said nothing
	// Silence is the reason why it has not. Expired reports that this is its certificate.
	Silence      string
	Expired      bool
	Starting     bool // it accepts connections, but no requests
	OtherCluster bool // a node of another cluster has its address
}

// Node is what one controller knows about itself. Controllers exchange it as JSON.
type Node struct {
	ID             int32                `json:"id"`
	ClusterID      string               `json:"clusterId"`
	FreeBytes      *uint64              `json:"freeBytes"` // nil: unknown
	DiskFull       bool                 `json:"diskFull"`
	Certificates   map[string]time.Time `json:"certificates"` // the expiry, by listener
	OldControllers []string             `json:"oldControllers"`
	NamedVoters    int                  `json:"namedVoters"` // in its settings

	// An earlier version says none of these. The maps have the reasons, by node id.
	SetAside   string                `json:"setAside"`   // why it takes no part in the quorum
	Unadmitted string                `json:"unadmitted"` // its new address, and where its settings list the controllers
	Stuck      string                `json:"stuck"`      // the work that stands still
	CutOff     bool                  `json:"cutOff"`     // it cannot call, or be called by, a majority
	Uncalled   map[int32]string      `json:"uncalled"`   // the voters that it cannot call
	Unheard    map[int32]string      `json:"unheard"`    // those that it can call, but that cannot call it
	Differing  map[int32]string      `json:"differing"`  // those with another committed log
	Unresolved map[int32]string      `json:"unresolved"` // those whose names it cannot resolve
	Credential string                `json:"credential"` // why it would refuse its own
	Reload     string                `json:"reload"`     // why it refuses its changed certificates
	Panics     string                `json:"panics"`     // It describes the latest panic of a request, if that is recent.
	Strangers  []Stranger            `json:"strangers"`
	Refused    []query.RefusedBroker `json:"refused"`

	// Only the active controller knows the rest.
	Active         bool           `json:"active"`
	Learners       []int32        `json:"learners"`       // members that do not vote yet
	SilentBrokers  map[int32]bool `json:"silentBrokers"`  // for earlier versions, which know no accounts
	WaitingBrokers []int32        `json:"waitingBrokers"` // they know records that are lost

	Brokers map[int32]query.Account `json:"brokers"` // nil: it runs an earlier version
	Goals   *query.Progress         `json:"goals"`   // the same
	Watch   *query.Watch            `json:"watch"`   // the same
}

// Stranger has the ids of a member, and is refused at its address.
type Stranger struct {
	ID      int32  `json:"id"`
	Address string `json:"address"`
	Why     string `json:"why"`
	Edit    string `json:"edit"` // the change of the settings that would admit it; empty: none would
}

// History looks up the past, as the functions of package events do. A lookup that fails finds less.
type History interface {
	LastChanges(topic string, partitions []int32, counts func(events.Partition) bool) events.Found[int32]
	ReassignmentStarts([]events.PartitionID) events.Found[events.PartitionID]
	LastFencings(brokers []int32) events.Found[int32]
	UncleanElections(since time.Time) []events.Event
}

// Sight says what a caller may see of a topic.
type Sight struct {
	Topic, Configs func(topic string) bool
}

// cluster is what all rules work on.
type cluster struct {
	Facts
	img      *image.Image
	sight    Sight
	active   Node // the zero value if the active controller has said nothing
	marginOf func(*image.Topic, *image.Partition) query.Margin

	brokerConditions map[int32]query.Condition
	usableBrokers    map[int32]*image.Broker // those that serve, or may
	unusableBrokers  map[int32]bool          // the others
	laggingBrokers   []int32
	hasUnknownBroker bool
	sharedAddresses  map[int32]string // see findSharers
	hasLostReplica   map[int32]bool   // brokers with a replica in a failed directory; a scan finds them

	lastTopic   *image.Topic // see visible
	lastVisible bool

	scope                partitionIterator           // the partitions in question
	overdue              map[events.PartitionID]bool // see isOverdue
	leadersWithFollowers map[int32]bool              // see feeds
	outOfSyncPairs       map[[2]int32]bool           // followers and leaders; see checkPairs
	held                 replicaCounter              // the replicas that a scan has seen
}

type partitionIterator func(func(*image.Topic, int32, *image.Partition) bool)

func newCluster(img *image.Image, f Facts, sight Sight) *cluster {
	c := &cluster{
		Facts: f, img: img, sight: sight, scope: img.EachPartition, usableBrokers: map[int32]*image.Broker{},
		unusableBrokers: map[int32]bool{}, hasLostReplica: map[int32]bool{}, leadersWithFollowers: map[int32]bool{},
	}
	c.Offset = img.EndOffset()
	if voters, _ := c.voters(); c.countVoters(func(m Member) bool { return m.Reachable }) < majority(voters) && !f.Led {
		c.LeaderID = -1 // it has not noticed yet
	}
	c.Stale = c.Stale || c.LeaderID < 0
	for _, m := range f.Members {
		if m.ID == c.LeaderID && m.Node != nil {
			c.active = *m.Node
		}
	}
	c.findConditions()
	c.marginOf = query.Margins(img, c.unusableBrokers)
	return c
}

// visible reports whether the caller may see a topic. A scan asks once for each topic.
func (c *cluster) visible(t *image.Topic) bool {
	if t != c.lastTopic {
		c.lastTopic, c.lastVisible = t, c.sight.Topic(t.Name)
	}
	return c.lastVisible
}

// countVoters returns the number of voters with a property.
func (c *cluster) countVoters(has func(Member) bool) (n int) {
	for _, m := range c.Members {
		if m.votes() && has(m) {
			n++
		}
	}
	return n
}

// voters returns the number of all voters, and of those that can help to commit.
func (c *cluster) voters() (all, working int) {
	return c.countVoters(func(Member) bool { return true }), c.countVoters(c.controllerServes)
}

func majority(voters int) int { return voters/2 + 1 }

func (m Member) votes() bool { return m.Role != "observer" }

var seesAll = Sight{func(string) bool { return true }, func(string) bool { return true }}

// Status is the function Status for a caller that may see everything.
func (f Facts) Status(img *image.Image) Report { return Status(img, f, seesAll) }

// Why is Explain for a caller that may see everything.
func (f Facts) Why(img *image.Image, t *image.Topic, partition int32) Why {
	return Explain(img, f, seesAll, t, partition)
}

// CanStop is the function CanStop for a caller that may see everything. It ignores unknown ids.
func (f Facts) CanStop(img *image.Image, ids ...int32) Stop {
	s, _ := CanStop(img, f, seesAll, ids)
	return s
}
