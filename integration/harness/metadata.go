package harness

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
)

// Metadata is the response of GET /get_metadata, as far as tests read it.
type Metadata struct {
	ClusterID    string   `json:"clusterId"`
	ControllerID int32    `json:"controllerId"`
	Offset       int64    `json:"offset"`
	Epoch        int32    `json:"epoch"`
	Voters       []Voter  `json:"voters"`
	Brokers      []Broker `json:"brokers"`
	Controllers  []struct {
		ControllerID int32 `json:"controllerId"`
	} `json:"controllers"`
	Topics []Topic `json:"topics"`
}

// Voter is a member of the quorum.
type Voter struct {
	VoterID   int32 `json:"voterId"`
	Endpoints []struct {
		Name string `json:"name"`
	} `json:"endpoints"`
}

// Broker is a registered broker.
type Broker struct {
	BrokerID    int32    `json:"brokerId"`
	BrokerEpoch int64    `json:"brokerEpoch"`
	Fenced      bool     `json:"fenced"`
	Rack        string   `json:"rack"`
	LogDirs     []string `json:"logDirs"` // without offline ones
}

// Topic is a topic with its partitions.
type Topic struct {
	Name       string      `json:"name"`
	TopicID    string      `json:"topicId"`
	Partitions []Partition `json:"partitions"`
}

// Partition is the state of a partition.
type Partition struct {
	PartitionID int32    `json:"partitionId"`
	Replicas    []int32  `json:"replicas"`
	ISR         []int32  `json:"isr"`
	Leader      int32    `json:"leader"`
	Directories []string `json:"directories"` // one for each replica
}

// Metadata returns the whole image of this node.
func (y *Yakt) Metadata() (Metadata, error) {
	body, err := y.get("/get_metadata")
	if err != nil {
		return Metadata{}, err
	}
	defer body.Close()
	var m Metadata
	if err := json.NewDecoder(body).Decode(&m); err != nil {
		return Metadata{}, fmt.Errorf("GET /get_metadata: %w", err)
	}
	return m, nil
}

// MustMetadata is like Metadata. The test fails if the server does not respond.
func (y *Yakt) MustMetadata(t testing.TB) Metadata {
	t.Helper()
	m, err := y.Metadata()
	if err != nil {
		t.Fatal(err)
	}
	return m
}

// ImageText returns the end offset, the epoch and the text of this node's image. All nodes have the
// same text at an offset, because it omits facts that a node can lose with a checkpoint: the leader
// and the owners of producer ids.
func (y *Yakt) ImageText() (offset int64, epoch int32, text string, err error) {
	body, err := y.Get("/get_metadata")
	if err != nil {
		return 0, 0, "", err
	}
	var position struct {
		Offset int64 `json:"offset"`
		Epoch  int32 `json:"epoch"`
	}
	if err := json.Unmarshal(body, &position); err != nil {
		return 0, 0, "", err
	}
	var lines []string
	for line := range strings.Lines(string(body)) {
		line, _, _ = strings.Cut(strings.TrimSpace(line), `,"blocks":`)
		if !strings.HasPrefix(line, `"controllerId":`) {
			lines = append(lines, line)
		}
	}
	return position.Offset, position.Epoch, strings.Join(lines, "\n"), nil
}

// SurplusLine returns the first line of a text that another text lacks.
func SurplusLine(text, other string) string {
	for line := range strings.Lines(text) {
		if !strings.Contains(other, line) {
			return strings.TrimSpace(line)
		}
	}
	return "less"
}

// Topic returns a topic by its name.
func (m Metadata) Topic(name string) (Topic, bool) {
	for _, topic := range m.Topics {
		if topic.Name == name {
			return topic, true
		}
	}
	return Topic{}, false
}

// Broker returns a broker by its id.
func (m Metadata) Broker(id int32) (Broker, bool) {
	for _, b := range m.Brokers {
		if b.BrokerID == id {
			return b, true
		}
	}
	return Broker{}, false
}

// Unfenced reports whether a broker is registered and unfenced.
func (m Metadata) Unfenced(id int32) bool {
	b, ok := m.Broker(id)
	return ok && !b.Fenced
}
