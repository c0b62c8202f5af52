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
}

// Member is a controller with what it has said about itself.
type Member struct {
	Controller
	Node *Node // nil: it has said nothing
	// Silence is the reason why it has not. Expired reports that this is its certificate.
	Silence string
	Expired bool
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

	// Only the active controller knows the rest.
	Active         bool           `json:"active"`
	Learners       []int32        `json:"learners"`       // members that do not vote yet
	SilentBrokers  map[int32]bool `json:"silentBrokers"`  // their sessions are half over
	WaitingBrokers []int32        `json:"waitingBrokers"` // they know records that are lost
}

// History looks up the past, as the functions of package events do. A lookup that fails finds less.
type History interface {
	LastChanges(topic string, partitions []int32, counts func(events.Partition) bool) events.Found[int32]
	ReassignmentStarts([]events.PartitionID) events.Found[events.PartitionID]
	LastFencings(brokers []int32) events.Found[int32]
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
	able     map[int32]*image.Broker // the brokers that can lead and follow

	lastTopic   *image.Topic // see visible
	lastVisible bool

	overdue map[events.PartitionID]bool // see scan
}

func newCluster(img *image.Image, f Facts, sight Sight) *cluster {
	c := &cluster{Facts: f, img: img, sight: sight, able: map[int32]*image.Broker{}}
	for _, m := range f.Members {
		if m.ID == f.LeaderID && m.Node != nil {
			c.active = *m.Node
		}
	}
	for b := range img.Brokers() {
		if b.Active() && !c.active.SilentBrokers[b.ID] {
			c.able[b.ID] = b
		}
	}
	c.marginOf = query.Margins(img, c.active.SilentBrokers)
	c.Offset = img.EndOffset()
	if voters, _ := c.voters(); c.count(func(m Member) bool { return m.Reachable }) < majority(voters) {
		c.LeaderID = -1 // it has not noticed yet
	}
	c.Stale = c.Stale || c.LeaderID < 0
	return c
}

// visible reports whether the caller may see a topic. A scan asks once for each topic.
func (c *cluster) visible(t *image.Topic) bool {
	if t != c.lastTopic {
		c.lastTopic, c.lastVisible = t, c.sight.Topic(t.Name)
	}
	return c.lastVisible
}

// count returns the number of voters with a property.
func (c *cluster) count(has func(Member) bool) (n int) {
	for _, m := range c.Members {
		if m.votes() && has(m) {
			n++
		}
	}
	return n
}

// voters returns the number of all voters, and of those that can help to commit.
func (c *cluster) voters() (all, working int) {
	return c.count(func(Member) bool { return true }), c.count(Member.works)
}

func majority(voters int) int { return voters/2 + 1 }

func (m Member) votes() bool { return m.Role != "observer" }

func (m Member) works() bool { return m.Reachable && m.CaughtUp }
