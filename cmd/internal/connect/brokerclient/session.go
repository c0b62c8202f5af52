package brokerclient

// This file has the requests with which a controller tests its access to a broker. A broker answers them from memory, or
// forwards them without waiting. So none can block a request handler, and standbys may send them too
// (docs/design/broker-liveness.md#one-gate-for-all-queries-to-a-broker).

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/connect/client"
	"yakt/controller/image"
	"yakt/controller/report"
	"yakt/controller/transport"
	"yakt/records"
)

const (
	// metadataWithPermissions is the first version of Metadata that lists the permissions on topics (KIP-430).
	metadataWithPermissions = 8
	// noPartition is an id that no topic has. A broker authorizes a request for it, and then finds no log to touch.
	noPartition = math.MaxInt32
	// anyReplica is the replica id of an election's ListOffsets, and logEnd is its timestamp.
	anyReplica, logEnd = -2, -1
)

// A Session is a new connection to a broker. Unlike a pooled one, it shows that the credentials and the firewall admit the
// controller now. After an error it can only be closed.
type Session struct{ c *connection }

// Open connects to a broker on one of its Routes, logs in, and checks the broker's identity.
func (bc *Client) Open(ctx context.Context, b *image.Broker, route Route) (*Session, error) {
	c, err := bc.connectToAny(ctx, b.ID, bc.addressesOn(b, route))
	if err != nil {
		return nil, err
	}
	return &Session{c}, nil
}

// Close closes the connection.
func (s *Session) Close() { s.c.Close() }

// Client returns the identity by which the broker authorizes this session. The broker tells that to the active controller
// with each request that it forwards. The result is empty if that controller is Apache's, which does not send it back.
func (s *Session) Client(ctx context.Context) (identity report.BrokerClient, _ error) {
	if !s.c.offers(kmsg.DescribeQuorum, anyVersion) {
		return identity, nil
	}
	resp, err := s.c.request(ctx, client.NewDescribeQuorum(report.ClientTag))
	if err != nil {
		return identity, listenerError(s.c.listener, err)
	}

	resp.(*kmsg.DescribeQuorumResponse).UnknownTags.Each(func(tag uint32, value []byte) {
		if tag == report.ClientTag {
			err = json.Unmarshal(value, &identity)
		}
	})
	return identity, err
}

// ReadableTopics returns those of some topics on which the session has Read and Describe. They need not exist, and none is created.
// Like the check of the identity, it sends only a request that the other end offers; a server without it restricts nothing.
func (s *Session) ReadableTopics(ctx context.Context, topics []string) (map[string]bool, error) {
	readable := map[string]bool{}
	if len(topics) == 0 || !s.c.offers(kmsg.Metadata, metadataWithPermissions) {
		for _, topic := range topics {
			readable[topic] = true
		}
		return readable, nil
	}

	req := &kmsg.MetadataRequest{IncludeTopicAuthorizedOperations: true}
	for _, topic := range topics {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &topic})
	}
	resp, err := s.c.request(ctx, req)
	if err != nil {
		return nil, listenerError(s.c.listener, err)
	}

	// The permissions are a set with one bit for each operation. Without Describe, the broker sets only the sign.
	const needed = 1<<kmsg.ACLOperationRead | 1<<kmsg.ACLOperationDescribe
	for _, topic := range resp.(*kmsg.MetadataResponse).Topics {
		if topic.Topic != nil && topic.AuthorizedOperations&needed == needed {
			readable[*topic.Topic] = true
		}
	}
	return readable, nil
}

// DeniedLogs returns those of some topics whose logs an election could not read through this session. Beside the list of
// permissions, it goes by the requests that an election sends, since a broker may demand more for those than that list suggests.
func (s *Session) DeniedLogs(ctx context.Context, topics []*image.Topic) ([]*image.Topic, error) {
	if len(topics) == 0 {
		return nil, nil
	}

	var names []string
	for _, t := range topics {
		names = append(names, t.Name)
	}
	readable, err := s.ReadableTopics(ctx, names)
	if err != nil {
		return nil, err
	}

	// A denial of ListOffsets is no obstacle, because Fetch then finds the end of a log. Any other failure is one.
	if _, err := s.send(ctx, offsetsOfNoPartition(topics[0]), listOffsetsWithMaxTimestamp); err != nil {
		return nil, err
	}
	resp, err := s.send(ctx, fetchOfNoPartition(topics), fetchWithTopicIDs)
	if err != nil {
		return nil, err
	}
	fetched := resp.(*kmsg.FetchResponse)
	if err := kerr.ErrorForCode(fetched.ErrorCode); err != nil {
		return nil, fmt.Errorf("its listener %s refuses Fetch: %w", s.c.listener, err)
	}

	deniesFetch := map[records.UUID]bool{}
	for _, topic := range fetched.Topics {
		for _, p := range topic.Partitions {
			deniesFetch[topic.TopicID] = p.ErrorCode == kerr.TopicAuthorizationFailed.Code
		}
	}
	return slices.DeleteFunc(slices.Clone(topics), func(t *image.Topic) bool { return readable[t.Name] && !deniesFetch[t.ID] }), nil
}

// send sends a request, unless the broker lacks the version that an election needs.
func (s *Session) send(ctx context.Context, req kmsg.Request, minVersion int16) (kmsg.Response, error) {
	if !s.c.offers(kmsg.Key(req.Key()), minVersion) {
		err := fmt.Errorf("its listener %s supports no version of %s that YAKt can use", s.c.listener, kmsg.NameForKey(req.Key()))
		return nil, transport.RefusalError{Err: err}
	}
	resp, err := s.c.request(ctx, req)
	if err != nil {
		return nil, listenerError(s.c.listener, err)
	}
	return resp, nil
}

func offsetsOfNoPartition(t *image.Topic) *kmsg.ListOffsetsRequest {
	p := kmsg.NewListOffsetsRequestTopicPartition()
	p.Partition, p.Timestamp = noPartition, logEnd

	req := kmsg.NewPtrListOffsetsRequest()
	req.ReplicaID, req.TimeoutMillis = anyReplica, listOffsetsTimeoutMillis
	req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: t.Name, Partitions: []kmsg.ListOffsetsRequestTopicPartition{p}}}
	return req
}

func fetchOfNoPartition(topics []*image.Topic) *kmsg.FetchRequest {
	p := kmsg.NewFetchRequestTopicPartition()
	p.Partition, p.LastFetchedEpoch, p.FetchOffset = noPartition, 0, math.MaxInt64

	req := kmsg.NewPtrFetchRequest()
	for _, t := range topics {
		req.Topics = append(req.Topics, kmsg.FetchRequestTopic{TopicID: t.ID, Partitions: []kmsg.FetchRequestTopicPartition{p}})
	}
	return req
}
