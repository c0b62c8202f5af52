package httpapi

import (
	"cmp"
	"fmt"
	"iter"
	"maps"
	"net/http"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/controller/plan"
	"yakt/records"
)

type partitionJSON struct {
	PartitionID            int32          `json:"partitionId"`
	Leader                 int32          `json:"leader"`
	LeaderEpoch            int32          `json:"leaderEpoch"`
	PartitionEpoch         int32          `json:"partitionEpoch"`
	Replicas               []int32        `json:"replicas"`
	ISR                    []int32        `json:"isr"`
	AddingReplicas         []int32        `json:"addingReplicas"`
	RemovingReplicas       []int32        `json:"removingReplicas"`
	LeaderRecoveryState    int8           `json:"leaderRecoveryState"`
	Directories            []records.UUID `json:"directories"`
	EligibleLeaderReplicas []int32        `json:"eligibleLeaderReplicas"`
	LastKnownELR           []int32        `json:"lastKnownElr"`
}

// topicJSON is what byPartition streams.
type topicJSON struct {
	Name       string          `json:"name"`
	TopicID    records.UUID    `json:"topicId"`
	Partitions []partitionJSON `json:"partitions"`
}

// streamedTopic returns the JSON of a topic, one partition at a time, because a topic can have
// thousands.
func streamedTopic(t *image.Topic) streamedObject {
	return func(o *objectWriter) {
		o.field("name", t.Name)
		o.field("topicId", t.ID)
		writeList(o, "partitions", partitionsOf(t))
	}
}

func partitionsOf(t *image.Topic) iter.Seq[partitionJSON] {
	return func(yield func(partitionJSON) bool) {
		for id, p := range t.Partitions() {
			if !yield(toPartition(id, &p)) {
				return
			}
		}
	}
}

func toPartition(id int32, p *image.Partition) partitionJSON {
	return partitionJSON{
		PartitionID:            id,
		Leader:                 p.Leader,
		LeaderEpoch:            p.LeaderEpoch,
		PartitionEpoch:         p.PartitionEpoch,
		Replicas:               orEmpty(p.Replicas),
		ISR:                    orEmpty(p.ISR),
		AddingReplicas:         orEmpty(p.Adding),
		RemovingReplicas:       orEmpty(p.Removing),
		LeaderRecoveryState:    p.RecoveryState,
		Directories:            orEmpty(p.Directories),
		EligibleLeaderReplicas: orEmpty(p.ELR),
		LastKnownELR:           orEmpty(p.LastKnownELR),
	}
}

// topicPartitionJSON is a partition with the name and the id of its topic.
type topicPartitionJSON struct {
	TopicName string       `json:"topicName"`
	TopicID   records.UUID `json:"topicId"`
	partitionJSON
}

// getTopic returns one topic with its partitions.
func (s *Server) getTopic(w http.ResponseWriter, r *http.Request) error {
	t, p := s.topicNamed(r, s.config.Controller.Image(), pathParameter(r, "topic_name"))
	if p != nil {
		return p
	}
	stream(w, streamedTopic(t))
	return nil
}

// allPartitionsJSON is what getPartitions streams.
type allPartitionsJSON struct {
	Offset     int64                `json:"offset"`
	Partitions []topicPartitionJSON `json:"partitions"`
}

// getPartitions returns the partitions of all topics, or of one.
func (s *Server) getPartitions(w http.ResponseWriter, r *http.Request) error {
	img := s.config.Controller.Image()
	topics := s.viewerOf(r).visibleTopics(img.Topics())
	if query := r.URL.Query(); query.Has("topic") {
		t, p := s.topicNamed(r, img, query.Get("topic"))
		if p != nil {
			return p
		}
		topics = slices.Values([]*image.Topic{t})
	}
	stream(w, func(o *objectWriter) {
		o.field("offset", img.EndOffset())
		writeList(o, "partitions", partitionsOfTopics(topics))
	})
	return nil
}

// topicNamed returns a topic that the sender of the request may describe.
func (s *Server) topicNamed(r *http.Request, img *image.Image, name string) (*image.Topic, *problem) {
	if p := s.checkPermission(r, access.Describe, access.Topic(name)); p != nil {
		return nil, p
	}
	t, ok := img.TopicByName(name)
	if !ok {
		return nil, unknownTopic(name)
	}
	return t, nil
}

func unknownTopic(name string) *problem {
	message := fmt.Sprintf("Topic %s does not exist; check the name.", quoted(name))
	return kafkaProblem(kerr.UnknownTopicOrPartition, message)
}

func unknownPartition(t *image.Topic, id int32) *problem {
	return kafkaProblem(kerr.UnknownTopicOrPartition, fmt.Sprintf(
		"Topic %s has no partition %d; its last one is %d.", quoted(t.Name), id, t.NumPartitions()-1))
}

func partitionsOfTopics(topics iter.Seq[*image.Topic]) iter.Seq[topicPartitionJSON] {
	return func(yield func(topicPartitionJSON) bool) {
		for t := range topics {
			for id, p := range t.Partitions() {
				if !yield(topicPartitionJSON{t.Name, t.ID, toPartition(id, &p)}) {
					return
				}
			}
		}
	}
}

// createTopicVersion is the newest version of CreateTopics. Its response contains the topic id.
const createTopicVersion = 7

type createTopicBody struct {
	Name              string    `json:"name"`
	NumPartitions     *int32    `json:"numPartitions"`
	ReplicationFactor *int16    `json:"replicationFactor"`
	Configs           stringMap `json:"configs"`
}

func (createTopicBody) refine(s *schema) {
	s.Properties["name"] = topicNameSchema()
	for _, name := range []string{"numPartitions", "replicationFactor"} {
		count := s.Properties[name]
		count.Minimum = new(int64(-1)) // Kafka's way to ask for the default
		s.Properties[name] = count
	}
}

type createdTopicJSON struct {
	Name              string       `json:"name"`
	TopicID           records.UUID `json:"topicId"`
	NumPartitions     int32        `json:"numPartitions" doc:"-1 without DescribeConfigs, as in Kafka."`
	ReplicationFactor int16        `json:"replicationFactor" doc:"-1 without DescribeConfigs, as in Kafka."`
	Offset            int64        `json:"offset"`
}

// createTopic creates one topic. As in Kafka, missing fields get the controller's defaults.
func (s *Server) createTopic(r *changeRequest, body createTopicBody) (createdTopicJSON, error) {
	topic := kmsg.NewCreateTopicsRequestTopic()
	topic.Topic = body.Name
	topic.NumPartitions = *cmp.Or(body.NumPartitions, new(int32(-1)))
	topic.ReplicationFactor = *cmp.Or(body.ReplicationFactor, new(int16(-1)))
	for _, name := range slices.Sorted(maps.Keys(body.Configs)) {
		topic.Configs = append(topic.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: name, Value: new(body.Configs[name])})
	}
	req := kmsg.NewPtrCreateTopicsRequest()
	req.SetVersion(createTopicVersion)
	req.TimeoutMillis = int32(s.config.CommitTimeout.Milliseconds())
	req.Topics = append(req.Topics, topic)
	resp, err := s.config.Controller.Handle(r.ctx, r.caller, req)
	if err != nil {
		return createdTopicJSON{}, err
	}
	created := resp.(*kmsg.CreateTopicsResponse).Topics[0]
	if err := kafkaError(created.ErrorCode, created.ErrorMessage); err != nil {
		return createdTopicJSON{}, err
	}
	offset := s.config.Controller.Image().EndOffset()
	return createdTopicJSON{
		created.Topic, created.TopicID, created.NumPartitions, created.ReplicationFactor, offset,
	}, nil
}

type createPartitionBody struct {
	TopicName   *string       `json:"topicName"`
	TopicID     *records.UUID `json:"topicId"`
	PartitionID *int32        `json:"partitionId"`
	Replicas    idList        `json:"replicas"`
}

func (createPartitionBody) refine(s *schema) { s.needOneOf("topicName", "topicId") }

type createdPartitionJSON struct {
	TopicID     records.UUID `json:"topicId"`
	PartitionID int32        `json:"partitionId"`
	Offset      int64        `json:"offset"`
}

// createPartition adds the next partition to a topic.
func (s *Server) createPartition(r *changeRequest, body createPartitionBody) (createdPartitionJSON, error) {
	partition := plan.NewPartition{PartitionID: body.PartitionID, Replicas: body.Replicas}
	if body.TopicName != nil {
		partition.TopicName = *body.TopicName
	}
	if body.TopicID != nil {
		if *body.TopicID == records.ZeroUUID {
			return createdPartitionJSON{}, badRequest(
				"The field topicId is zero, which no topic has; correct or omit it.")
		}
		partition.TopicID = *body.TopicID
	}
	a, err := s.config.Controller.CreatePartition(r.ctx, r.caller, partition)
	return createdPartitionJSON{a.TopicID, a.PartitionID, a.Offset}, manualError(a, err)
}
