package linear

import (
	"fmt"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/harness"
	"yakt/integration/linear/model"
)

// request returns the Kafka request of an operation. A broker process uses its id as directory id
// too.
func request(clusterID string, in model.Input) kmsg.Request {
	switch in.Kind {
	case model.CreateTopic, model.ValidateTopic:
		req := kmsg.NewPtrCreateTopicsRequest()
		req.SetVersion(7)
		req.ValidateOnly = in.Kind == model.ValidateTopic
		topic := kmsg.NewCreateTopicsRequestTopic()
		topic.Topic, topic.NumPartitions, topic.ReplicationFactor = in.Object.Name, in.Partitions, 1
		for name, value := range in.Configs {
			topic.Configs = append(topic.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: name, Value: value})
		}
		req.Topics = append(req.Topics, topic)
		return req
	case model.DeleteTopic:
		req := kmsg.NewPtrDeleteTopicsRequest()
		req.SetVersion(6)
		topic := kmsg.NewDeleteTopicsRequestTopic()
		topic.TopicID = in.ID
		if in.ID == [16]byte{} {
			topic.Topic = kmsg.StringPtr(in.Object.Name)
		}
		req.Topics = append(req.Topics, topic)
		return req
	case model.CreatePartitions:
		req := kmsg.NewPtrCreatePartitionsRequest()
		req.SetVersion(3)
		topic := kmsg.NewCreatePartitionsRequestTopic()
		topic.Topic, topic.Count = in.Object.Name, in.Partitions
		req.Topics = append(req.Topics, topic)
		return req
	case model.AlterConfigs:
		req := kmsg.NewPtrIncrementalAlterConfigsRequest()
		req.SetVersion(1)
		resource := kmsg.NewIncrementalAlterConfigsRequestResource()
		resource.ResourceType, resource.ResourceName = kmsg.ConfigResourceTypeTopic, in.Object.Name
		for name, value := range in.Configs {
			op := kmsg.IncrementalAlterConfigOpSet
			if value == nil {
				op = kmsg.IncrementalAlterConfigOpDelete
			}
			config := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Op: op, Value: value}
			resource.Configs = append(resource.Configs, config)
		}
		req.Resources = append(req.Resources, resource)
		return req
	case model.RegisterBroker:
		id := brokerID(in.Object)
		return harness.Registration(clusterID, id, "127.0.0.1:20000", in.ID, in.ID) // as a fake broker's port
	case model.UnregisterBroker:
		req := kmsg.NewPtrUnregisterBrokerRequest()
		req.BrokerID = brokerID(in.Object)
		return req
	case model.Heartbeat:
		req := kmsg.NewPtrBrokerHeartbeatRequest()
		req.SetVersion(1)
		req.BrokerID, req.BrokerEpoch, req.WantFence = brokerID(in.Object), in.Epoch, true
		return req
	}
	panic(fmt.Sprintf("no request for %v", in.Kind))
}

// output returns the result of an operation from its Kafka response.
func output(resp kmsg.Response) model.Output {
	switch r := resp.(type) {
	case *kmsg.CreateTopicsResponse:
		return result(r.Topics[0].ErrorCode, model.Output{ID: r.Topics[0].TopicID})
	case *kmsg.DeleteTopicsResponse:
		return result(r.Topics[0].ErrorCode, model.Output{ID: r.Topics[0].TopicID})
	case *kmsg.CreatePartitionsResponse:
		return result(r.Topics[0].ErrorCode, model.Output{})
	case *kmsg.IncrementalAlterConfigsResponse:
		return result(r.Resources[0].ErrorCode, model.Output{})
	case *kmsg.BrokerRegistrationResponse:
		return result(r.ErrorCode, model.Output{Epoch: r.BrokerEpoch})
	case *kmsg.UnregisterBrokerResponse:
		return result(r.ErrorCode, model.Output{})
	case *kmsg.BrokerHeartbeatResponse:
		return result(r.ErrorCode, model.Output{})
	case *kmsg.AllocateProducerIDsResponse:
		return result(r.ErrorCode, model.Output{First: r.ProducerIDStart, Count: int64(r.ProducerIDLen)})
	}
	panic(fmt.Sprintf("no result in %T", resp))
}

// result returns an output for an error code.
//
// NOT_CONTROLLER leaves the result open. A follower refuses a request with it, but a deposed leader
// also uses it for changes that the next leader may still commit. REQUEST_TIMED_OUT leaves it open
// too. After all other errors, nothing has changed.
func result(code int16, success model.Output) model.Output {
	switch code {
	case 0:
		return success
	case kerr.NotController.Code, kerr.RequestTimedOut.Code:
		return model.Output{Unknown: true}
	}
	return model.Output{Code: code}
}

// expectedErrors are the errors that clients cause on purpose or by their competition.
var expectedErrors = map[int16]bool{
	0:                                     true,
	kerr.TopicAlreadyExists.Code:          true,
	kerr.UnknownTopicOrPartition.Code:     true,
	kerr.UnknownTopicID.Code:              true,
	kerr.InvalidPartitions.Code:           true,
	kerr.StaleBrokerEpoch.Code:            true,
	kerr.DuplicateBrokerRegistration.Code: true,
	kerr.BrokerIDNotRegistered.Code:       true,
}

// describeConfigs returns a request for the configs of some topics.
func describeConfigs(topics []string) *kmsg.DescribeConfigsRequest {
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.SetVersion(4)
	for _, name := range topics {
		resource := kmsg.NewDescribeConfigsRequestResource()
		resource.ResourceType, resource.ResourceName = kmsg.ConfigResourceTypeTopic, name
		resource.ConfigNames = configNames[:]
		req.Resources = append(req.Resources, resource)
	}
	return req
}

// topicConfigs returns the configs that are set for the topic itself.
func topicConfigs(r kmsg.DescribeConfigsResponseResource) map[string]string {
	set := map[string]string{}
	for _, c := range r.Configs {
		if c.Source == kmsg.ConfigSourceDynamicTopicConfig && c.Value != nil {
			set[c.Name] = *c.Value
		}
	}
	return set
}

func brokerID(o model.Object) int32 {
	id, err := strconv.ParseInt(o.Name, 10, 32)
	if err != nil {
		panic(err)
	}
	return int32(id)
}
