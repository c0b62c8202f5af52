package httpapi

// This file has the handlers of the routes for topics and partitions outside /v1; classic.go lists their paths. They
// show a partition with the fields of Kafka's PartitionRecord. The routes of /v1/topics build on them.
//
// The controller checks the permissions for the changes. The offset in the response to a change is one at which a
// node's metadata contains it.

import (
	"errors"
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
	"yakt/controller/report"
	"yakt/httpapi/api"
	"yakt/httpapi/internal/rest"
	"yakt/httpapi/risks"
	"yakt/records"
)

func toPartition(id int32, p *image.Partition) api.Partition {
	return api.Partition{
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

// topicJSON describes the object that streamedTopic writes, for /openapi.json.
type topicJSON struct {
	Name       string          `json:"name"`
	TopicID    records.UUID    `json:"topicId"`
	Partitions []api.Partition `json:"partitions" doc:"All partitions of the topic, sorted by id."`
}

// streamedTopic returns a function that writes a topic as JSON. It encodes one partition at a time, because a topic
// can have thousands.
func streamedTopic(t *image.Topic) streamedObject {
	return func(o *objectWriter) {
		o.field("name", t.Name)
		o.field("topicId", t.ID)
		writeList(o, "partitions", partitionsOf(t))
	}
}

// partitionsOf returns the partitions of one topic.
func partitionsOf(t *image.Topic) iter.Seq[api.Partition] {
	return func(yield func(api.Partition) bool) {
		for id, p := range t.Partitions() {
			if !yield(toPartition(id, &p)) {
				return
			}
		}
	}
}

// getTopic answers with one topic and its partitions.
func (s *Server) getTopic(w http.ResponseWriter, r *http.Request) error {
	topic, p := s.topicNamed(r, s.config.Controller.Image(), pathParameter(r, "topic_name"))
	if p != nil {
		return p
	}
	stream(w, streamedTopic(topic))
	return nil
}

// topicNamed returns the topic with a name, or a problem if the caller may not describe it or it does not exist.
func (s *Server) topicNamed(r *http.Request, img *image.Image, name string) (*image.Topic, *rest.Problem) {
	// The permission comes first, so that the response does not tell others whether the topic exists.
	if p := s.checkPermission(r, access.Describe, access.Topic(name)); p != nil {
		return nil, p
	}

	topic, ok := img.TopicByName(name)
	if !ok {
		return nil, unknownTopic(name)
	}
	return topic, nil
}

// unknownTopic returns the response to a request for a topic that does not exist.
func unknownTopic(name string) *rest.Problem {
	message := fmt.Sprintf("Topic %s does not exist; check the name.", rest.Quoted(name))
	return rest.KafkaProblem(kerr.UnknownTopicOrPartition, message)
}

// unknownPartition returns the response to a request for a partition that its topic lacks.
func unknownPartition(t *image.Topic, id int32) *rest.Problem {
	lastID := t.NumPartitions() - 1
	message := fmt.Sprintf("Topic %s has no partition %d; its last one is %d.", rest.Quoted(t.Name), id, lastID)
	return rest.KafkaProblem(kerr.UnknownTopicOrPartition, message)
}

// topicPartitionJSON is a partition with the name and the id of its topic.
type topicPartitionJSON struct {
	TopicName string       `json:"topicName"`
	TopicID   records.UUID `json:"topicId"`
	api.Partition
}

// allPartitionsJSON describes the response that getPartitions streams, for /openapi.json.
type allPartitionsJSON struct {
	Offset     int64                `json:"offset" doc:"The response shows the metadata up to this offset."`
	Partitions []topicPartitionJSON `json:"partitions" doc:"The partitions of the named topic, or of all topics that the caller may describe."`
}

// getPartitions answers with the partitions of all topics that the caller may describe, or of the one that it names.
func (s *Server) getPartitions(w http.ResponseWriter, r *http.Request) error {
	img := s.config.Controller.Image()
	topics := s.viewerOf(r).visibleTopics(img.Topics())

	query := r.URL.Query()
	if query.Has("topic") {
		named, p := s.topicNamed(r, img, query.Get("topic"))
		if p != nil {
			return p
		}
		topics = slices.Values([]*image.Topic{named})
	}

	stream(w, func(o *objectWriter) {
		o.field("offset", img.EndOffset())
		writeList(o, "partitions", partitionsOfTopics(topics))
	})
	return nil
}

// partitionsOfTopics returns the partitions of some topics in one sequence.
func partitionsOfTopics(topics iter.Seq[*image.Topic]) iter.Seq[topicPartitionJSON] {
	return func(yield func(topicPartitionJSON) bool) {
		for t := range topics {
			for id, p := range t.Partitions() {
				if !yield(topicPartitionJSON{TopicName: t.Name, TopicID: t.ID, Partition: toPartition(id, &p)}) {
					return
				}
			}
		}
	}
}

const (
	// createTopicVersion is the newest version of Kafka's CreateTopics. Its response contains the topic id.
	createTopicVersion = 7
	// useDefault is Kafka's way to ask for the default number of partitions or replicas.
	useDefault = -1
)

// createTopicBody is the body of POST /create_topic.
type createTopicBody struct {
	Name              string            `json:"name"`
	NumPartitions     *int32            `json:"numPartitions" doc:"The default, also for -1, is the controller's num.partitions."`
	ReplicationFactor *int16            `json:"replicationFactor" doc:"The default, also for -1, is the controller's default.replication.factor."`
	Configs           map[string]string `json:"configs" doc:"The topic's own configs, such as retention.ms."`
}

// createTopic creates one topic, with the same request that a client of Kafka would send.
func (s *Server) createTopic(r *changeRequest, body createTopicBody) (api.CreatedTopic, error) {
	req := kmsg.NewPtrCreateTopicsRequest()
	req.SetVersion(createTopicVersion)
	req.TimeoutMillis = int32(s.config.CommitTimeout.Milliseconds())
	req.Topics = append(req.Topics, body.toKafka())
	req.ValidateOnly = r.validateOnly

	resp, err := s.config.Controller.Handle(r.ctx, r.caller, req)
	if err != nil {
		return api.CreatedTopic{}, err
	}
	created := resp.(*kmsg.CreateTopicsResponse).Topics[0]
	if err := rest.KafkaError(created.ErrorCode, created.ErrorMessage); err != nil {
		return api.CreatedTopic{}, err
	}
	return s.describeCreation(r, body, created), nil
}

// describeCreation returns the response for a topic that the controller has created or validated.
func (s *Server) describeCreation(r *changeRequest, body createTopicBody, created kmsg.CreateTopicsResponseTopic) api.CreatedTopic {
	if r.validateOnly {
		created.TopicID = records.ZeroUUID // Kafka's response has an id that no topic will get.
	}

	judgement := r.judged(func() []risks.Risk { return s.newTopicRisks(r, body, created.ReplicationFactor) })

	// Kafka's response has no offset. But the change is committed, so the present image contains it.
	img := s.config.Controller.Image()
	return api.CreatedTopic{
		Name:              created.Topic,
		TopicID:           created.TopicID,
		NumPartitions:     created.NumPartitions,
		ReplicationFactor: created.ReplicationFactor,
		GrowsTo:           report.GrowsTo(img, created.TopicID),
		Offset:            img.EndOffset(),
		Validation:        judgement,
	}
}

// toKafka returns the topic as an entry of CreateTopics. As in Kafka, missing fields get the controller's defaults.
func (body createTopicBody) toKafka() kmsg.CreateTopicsRequestTopic {
	topic := kmsg.NewCreateTopicsRequestTopic()
	topic.Topic = body.Name
	topic.NumPartitions = valueOr(body.NumPartitions, useDefault)
	topic.ReplicationFactor = valueOr(body.ReplicationFactor, useDefault)

	for _, name := range slices.Sorted(maps.Keys(body.Configs)) {
		value := body.Configs[name]
		topic.Configs = append(topic.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: name, Value: &value})
	}
	return topic
}

// createPartitionBody is the body of POST /create_partition. It names the topic by its name or its id.
type createPartitionBody struct {
	TopicName   *string       `json:"topicName"`
	TopicID     *records.UUID `json:"topicId"`
	PartitionID *int32        `json:"partitionId" doc:"The id that the new partition is expected to get. It makes a retry safe."`
	Replicas    []int32       `json:"replicas" doc:"The brokers of the new partition, the preferred leader first. By default the controller chooses them."`

	// The other fields of api.Partition are the controller's decisions.
	ISR                    any `json:"isr" doc:"Its value is ignored. With this field, the request also succeeds if the partition exists with these replicas."`
	Leader                 any `json:"leader" doc:"It is ignored. The first active replica leads."`
	LeaderEpoch            any `json:"leaderEpoch" doc:"It is ignored."`
	PartitionEpoch         any `json:"partitionEpoch" doc:"It is ignored."`
	AddingReplicas         any `json:"addingReplicas" doc:"It is ignored."`
	RemovingReplicas       any `json:"removingReplicas" doc:"It is ignored."`
	LeaderRecoveryState    any `json:"leaderRecoveryState" doc:"It is ignored."`
	Directories            any `json:"directories" doc:"It is ignored."`
	EligibleLeaderReplicas any `json:"eligibleLeaderReplicas" doc:"It is ignored."`
	LastKnownELR           any `json:"lastKnownElr" doc:"It is ignored."`
}

// createdPartitionJSON is the response to POST /create_partition.
type createdPartitionJSON struct {
	TopicID     records.UUID `json:"topicId"`
	PartitionID int32        `json:"partitionId"`
	Offset      int64        `json:"offset" doc:"Responses whose offset is at least this value include the change."`
}

// createPartition serves POST /create_partition. A body with an ISR is a partition as a route has returned it, so it may exist.
func (s *Server) createPartition(r *changeRequest, body createPartitionBody) (createdPartitionJSON, error) {
	if body.ISR != nil {
		return s.ensurePartition(r, body)
	}
	return s.addPartition(r, body)
}

// ensurePartition is addPartition, but also succeeds if the partition exists as the body describes it.
func (s *Server) ensurePartition(r *changeRequest, body createPartitionBody) (createdPartitionJSON, error) {
	created, err := s.addPartition(r, body)

	// The controller refuses a wrong partition id only after it has checked the permission.
	p, refused := errors.AsType[*rest.Problem](err)
	if !refused || p.Name != kerr.InvalidUpdateVersion.Message {
		return created, err
	}
	img := s.config.Controller.Image()
	if topic, exists := body.findIn(img); exists {
		return createdPartitionJSON{TopicID: topic.ID, PartitionID: *body.PartitionID, Offset: img.EndOffset()}, nil
	}
	return created, err
}

// findIn returns the topic of an image that has the body's partition, with the body's replicas if it names any.
func (body createPartitionBody) findIn(img *image.Image) (*image.Topic, bool) {
	topic, exists := img.TopicByName(valueOr(body.TopicName, ""))
	if body.TopicID != nil {
		topic, exists = img.Topic(*body.TopicID)
	}
	if !exists || body.PartitionID == nil {
		return nil, false
	}
	partition, exists := topic.Partition(*body.PartitionID)
	return topic, exists && (body.Replicas == nil || slices.Equal(body.Replicas, partition.Replicas))
}

// addPartition adds the next partition to a topic.
func (s *Server) addPartition(r *changeRequest, body createPartitionBody) (createdPartitionJSON, error) {
	// To the controller, a zero id would look as if the field were missing.
	if body.TopicID != nil && *body.TopicID == records.ZeroUUID {
		return createdPartitionJSON{}, rest.BadRequest("The field topicId is zero, which no topic has; correct or omit it.")
	}
	partition := plan.NewPartition{
		TopicName:   valueOr(body.TopicName, ""),
		TopicID:     valueOr(body.TopicID, records.ZeroUUID),
		PartitionID: body.PartitionID,
		Replicas:    body.Replicas,
	}

	response, err := s.config.Admin.Run(r.ctx, r.caller, partition)
	if err := manualError(response, err); err != nil {
		return createdPartitionJSON{}, err
	}
	return createdPartitionJSON{
		TopicID:     response.TopicID,
		PartitionID: response.PartitionID,
		Offset:      response.Offset,
	}, nil
}
