package controller

// This file finds out how many threads the brokers have, for a change that no broker has checked (plan/config_brokers.go).

import (
	"maps"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/configs"
	"yakt/controller/internal/rules/dummies"
	"yakt/controller/internal/writer"
	"yakt/controller/plan"
)

// admitConfigs is admitClient for IncrementalAlterConfigs. A change of the cluster's thread counts first waits a moment
// for the file of a broker.
func admitConfigs(c *Controller, op writer.Operation) {
	checkedByBroker := op.Caller.Forwarder != "" && !op.Caller.ForwardedOverHTTP
	if checkedByBroker || !changesThreadPools(op.Request.(*kmsg.IncrementalAlterConfigsRequest)) {
		admitClient(c, op)
		return
	}

	// Until there is a real broker, this node's file stands in for the brokers', as it does for the defaults of topics.
	img := c.Image()
	if _, hasReal := dummies.FirstReal(img); !hasReal {
		admitClient(c, withBrokerFile(op, c.settings.Properties))
		return
	}

	go func() {
		if _, file, isKnown := c.brokerConfigs.defaults(op.Ctx, img, c.clock()); isKnown {
			op = withBrokerFile(op, file)
		}
		op.Arrived = c.clock()
		admitClient(c, op)
	}()
}

// changesThreadPools reports whether a request sets or deletes one of configs.ThreadPools for all brokers.
func changesThreadPools(req *kmsg.IncrementalAlterConfigsRequest) bool {
	for _, resource := range req.Resources {
		if resource.ResourceType != kmsg.ConfigResourceTypeBroker || resource.ResourceName != "" {
			continue
		}
		pools := configs.ThreadPools()
		for _, config := range resource.Configs {
			if _, isPool := pools[config.Name]; isPool {
				return true
			}
		}
	}
	return false
}

// withBrokerFile returns an operation whose plan knows the properties of a broker. file may be nil if it has none.
func withBrokerFile(op writer.Operation, file map[string]string) writer.Operation {
	decide := op.Decide
	op.Decide = func(v *plan.View, req kmsg.Request) plan.Result {
		v.BrokerFile = map[string]string{}
		maps.Copy(v.BrokerFile, file)
		defer func() { v.BrokerFile = nil }()
		return decide(v, req)
	}
	return op
}
