package brokerclient

// This file has the requests with which a controller tests its access to a broker. A broker answers them from memory, or
// forwards them without waiting. So none can block a request handler, and standbys may send them too
// (docs/design/broker-liveness.md#one-gate-for-all-queries-to-a-broker).

import (
	"context"
	"encoding/json"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/connect/client"
	"yakt/controller/image"
	"yakt/controller/report"
)

// metadataWithPermissions is the first version of Metadata that lists the permissions on topics (KIP-430).
const metadataWithPermissions = 8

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
// with each request that it forwards. The result is empty if that controller runs a release which does not send it back.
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
