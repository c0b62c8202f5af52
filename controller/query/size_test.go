package query

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/records"
	"yakt/wire/reply"
)

// bigCluster has many brokers, and many topics whose partitions are all being reassigned.
func bigCluster(brokers, topics, partitions int32) *image.Image {
	e := new(image.Image).Edit()
	e.Replay(&records.FeatureLevel{
		Name: records.FeatureMetadataVersion, Level: int16(records.DefaultMetadataVersion),
	}, 0)
	for id := range brokers {
		e.Replay(&records.RegisterBroker{BrokerID: id, EndPoints: []records.Endpoint{
			endpoint("PLAINTEXT", "broker.example.com", 9092, 0)}}, 1)
	}
	for i := range topics {
		id := records.UUID{byte(i >> 8), byte(i), 1}
		e.Replay(&records.Topic{Name: fmt.Sprintf("a-topic-with-a-name-%06d", i), TopicID: id}, 2)
		for p := range partitions {
			a, b, c := p%brokers, (p+1)%brokers, (p+2)%brokers
			e.Replay(&records.Partition{TopicID: id, PartitionID: p, Leader: a, Replicas: []int32{a, b, c},
				ISR: []int32{a, b, c}, AddingReplicas: []int32{c}, Directories: make([]records.UUID, 3)}, 3)
		}
	}
	return e.Image()
}

// TestResponsesHaveALimit sends small requests for large responses.
func TestResponsesHaveALimit(t *testing.T) {
	const (
		limit    = 16 << 10
		requests = 5000 // items in one request, each of which would add some bytes
		refusal  = 200  // bytes for an item that does not fit, at most
	)
	q := &Context{Image: bigCluster(600, 600, 3), NodeID: 1, LeaderID: -1, MaxResponseBytes: limit}

	// Some responses have an error for each item that does not fit, and make room for those first.
	withErrors := *q
	withErrors.MaxResponseBytes += requests * 110

	topics := func() (names []string) {
		for topic := range q.Image.Topics() {
			names = append(names, topic.Name)
		}
		return names
	}()
	for name, respond := range map[string]func() (resp kmsg.Response, refused int){
		"DescribeConfigs": func() (kmsg.Response, int) {
			req := kmsg.NewPtrDescribeConfigsRequest()
			req.Version = 4
			for i := range requests {
				r := kmsg.NewDescribeConfigsRequestResource()
				r.ResourceType, r.ResourceName = kmsg.ConfigResourceType(image.ConfigGroup), fmt.Sprint(i)
				req.Resources = append(req.Resources, r)
			}
			resp := DescribeConfigs(&withErrors, req).(*kmsg.DescribeConfigsResponse)
			if n := len(resp.AppendTo(nil)); n > withErrors.MaxResponseBytes {
				t.Errorf("DescribeConfigs: %d bytes with its errors, above the limit of %d", n, withErrors.MaxResponseBytes)
			}
			refused := 0
			for _, r := range resp.Resources {
				if r.ErrorCode == kerr.PolicyViolation.Code {
					refused++
				}
			}
			if len(resp.Resources) != requests || resp.Resources[0].ErrorCode != 0 {
				t.Errorf("DescribeConfigs: %d resources, the first with error %d",
					len(resp.Resources), resp.Resources[0].ErrorCode)
			}
			return resp, refused
		},
		"FindCoordinator": func() (kmsg.Response, int) {
			req := kmsg.NewPtrFindCoordinatorRequest()
			req.Version = 6
			for i := range requests {
				req.CoordinatorKeys = append(req.CoordinatorKeys, fmt.Sprint(i))
			}
			resp := FindCoordinator(&withErrors, req).(*kmsg.FindCoordinatorResponse)
			refused := 0
			for _, c := range resp.Coordinators {
				if c.ErrorCode == kerr.PolicyViolation.Code {
					refused++
				}
			}
			return resp, refused
		},
		"Metadata": func() (kmsg.Response, int) {
			q := *q
			q.Image = bigCluster(6, 600, 3)
			resp := overTheWire[*kmsg.MetadataResponse](t, Metadata(&q, &kmsg.MetadataRequest{Version: 13}), 13)
			refused := 0
			for _, topic := range resp.Topics {
				if topic.ErrorCode == kerr.PolicyViolation.Code {
					refused++
				}
			}
			if len(resp.Topics) != 600 || resp.Topics[0].ErrorCode != 0 {
				t.Errorf("Metadata: %d topics, the first with error %d", len(resp.Topics), resp.Topics[0].ErrorCode)
			}
			return resp, refused
		},
		"ListPartitionReassignments of all": func() (kmsg.Response, int) {
			req := kmsg.NewPtrListPartitionReassignmentsRequest()
			resp := ListPartitionReassignments(q, req).(*kmsg.ListPartitionReassignmentsResponse)
			return resp, refusedWhole(resp.ErrorCode)
		},
		"ListPartitionReassignments": func() (kmsg.Response, int) {
			req := kmsg.NewPtrListPartitionReassignmentsRequest()
			req.Topics = []kmsg.ListPartitionReassignmentsRequestTopic{
				{Topic: topics[0], Partitions: make([]int32, requests)},
			}
			resp := ListPartitionReassignments(q, req).(*kmsg.ListPartitionReassignmentsResponse)
			return resp, refusedWhole(resp.ErrorCode)
		},
		"DescribeCluster": func() (kmsg.Response, int) {
			resp := DescribeCluster(q, kmsg.NewPtrDescribeClusterRequest()).(*kmsg.DescribeClusterResponse)
			return resp, refusedWhole(resp.ErrorCode)
		},
		"ListConfigResources": func() (kmsg.Response, int) {
			req := kmsg.NewPtrListConfigResourcesRequest()
			req.Version = 1
			resp := ListConfigResources(q, req).(*kmsg.ListConfigResourcesResponse)
			return resp, refusedWhole(resp.ErrorCode)
		},
		"DescribeClientQuotas": func() (kmsg.Response, int) {
			users := make([]string, requests)
			for i := range users {
				users[i] = fmt.Sprintf("user=%d", i)
			}
			q := quotas(users...)
			q.MaxResponseBytes = limit
			req := kmsg.NewPtrDescribeClientQuotasRequest()
			resp := DescribeClientQuotas(q, req).(*kmsg.DescribeClientQuotasResponse)
			return resp, refusedWhole(resp.ErrorCode)
		},
		"DescribeUserScramCredentials": func() (kmsg.Response, int) {
			e := new(image.Image).Edit()
			for i := range requests {
				e.Replay(&records.UserScramCredential{Name: fmt.Sprint(i), Mechanism: image.ScramSHA256}, int64(i))
			}
			q := &Context{Image: e.Image(), MaxResponseBytes: limit}
			req := kmsg.NewPtrDescribeUserSCRAMCredentialsRequest()
			resp := DescribeUserScramCredentials(q, req).(*kmsg.DescribeUserSCRAMCredentialsResponse)
			return resp, refusedWhole(resp.ErrorCode)
		},
		"DescribeTopicPartitions": func() (kmsg.Response, int) {
			req := kmsg.NewPtrDescribeTopicPartitionsRequest()
			req.ResponsePartitionLimit = maxDescribedPartitions
			resp := overTheWire[*kmsg.DescribeTopicPartitionsResponse](t, DescribeTopicPartitions(q, req), 0)
			return resp, refusedWhole(int16(len(resp.NextCursor.Topic))) // the rest is on the next page
		},
	} {
		resp, refused := respond()
		if n := len(resp.AppendTo(nil)); refused == 0 || n > limit+refused*refusal {
			t.Errorf("%s: a response of %d bytes with %d errors", name, n, refused)
		}
	}
}

func refusedWhole(code int16) int {
	if code != 0 {
		return 1
	}
	return 0
}

// TestLargeResponsesFit measures a part of the largest responses that tools ask for.
func TestLargeResponsesFit(t *testing.T) {
	q := &Context{Image: bigCluster(6, 100, 10), NodeID: 1, LeaderID: -1}
	metadata := Metadata(q, &kmsg.MetadataRequest{Version: 13})
	if n := len(metadata.AppendTo(nil)) / 1000 * 1_000_000; n > maxResponseBytes*3/4 {
		t.Errorf("Metadata of a million partitions takes %d bytes", n)
	}
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.Version, req.IncludeSynonyms = 4, true
	for topic := range q.Image.Topics() {
		r := kmsg.NewDescribeConfigsRequestResource()
		r.ResourceType, r.ResourceName = kmsg.ConfigResourceType(image.ConfigTopic), topic.Name
		req.Resources = append(req.Resources, r)
	}
	if n := len(DescribeConfigs(q, req).AppendTo(nil)) / 100 * 20_000; n > maxResponseBytes*3/4 {
		t.Errorf("the configs of 20,000 topics take %d bytes", n)
	}
}

func TestMetadataStopsBeforeALargeResponse(t *testing.T) {
	q := &Context{Image: bigCluster(6, 600, 3), LeaderID: -1, MaxResponseBytes: 16 << 10, OnlyComplete: true}
	req := &kmsg.MetadataRequest{Version: 13}
	if _, built := Metadata(q, req).(reply.Encoded); built || !q.Exceeded() {
		t.Errorf("built: %t, exceeded: %t", built, q.Exceeded())
	}
	q.MaxResponseBytes = 128 << 10
	resp, built := Metadata(q, req).(reply.Encoded)
	if !built || q.Exceeded() {
		t.Errorf("with enough room, built: %t, exceeded: %t", built, q.Exceeded())
	}
	if n := len(resp.AppendTo(nil)); n < q.MaxResponseBytes*3/4 {
		t.Errorf("the response has only %d bytes", n)
	}
}
