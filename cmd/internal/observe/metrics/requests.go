package metrics

// This file adds the metrics that Apache's controllers have about requests, connections and threads: those of
// RequestMetrics, SocketServer and KafkaRequestHandlerPool. YAKt has neither their threads nor their queues, so some
// series hold the closest value, or zeros. Their help says so.

import (
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller"
	"yakt/records/histogram"
	"yakt/wire"
)

// addRequests adds the metrics about Kafka requests and their connections.
func (s *scrape) addRequests() {
	for key, api := range s.wire.APIs {
		s.addAPI(key, api, s.quantileBaseline.wire.APIs[key])
	}
	s.addSockets()
	s.addThreads()
}

// apiName returns Apache's name of an API. Package kmsg spells a few of them differently.
func apiName(key int16) string {
	switch kmsg.Key(key) {
	case kmsg.AlterPartitionAssignments:
		return "AlterPartitionReassignments"
	case kmsg.DescribeACLs:
		return "DescribeAcls"
	case kmsg.InitProducerID:
		return "InitProducerId"
	case kmsg.AllocateProducerIDs:
		return "AllocateProducerIds"
	}
	return kmsg.NameForKey(key)
}

// errorName returns Kafka's name of an error code, or the number if it has none.
func errorName(code int16) string {
	if code == 0 {
		return "NONE"
	}
	known := kerr.TypedErrorForCode(code)
	if known == nil {
		return strconv.Itoa(int(code))
	}
	return known.Message
}

// addAPI adds RequestMetrics for one API. baseline has its values at the beginning of the window for quantiles.
func (s *scrape) addAPI(key int16, now, baseline wire.APIMetrics) {
	name := apiName(key)
	for code, count := range now.Errors {
		s.meter("kafka_network_requestmetrics_errors", "Error codes in responses. NONE counts successes.", count,
			"error", errorName(code), "request", name)
	}

	s.addCountsAndTimes(key, name, now, baseline)
	if kmsg.Key(key) == kmsg.Fetch { // Apache also shows the fetches of brokers under a second name.
		s.addCountsAndTimes(key, "FetchFollower", now, baseline)
	}
}

// addCountsAndTimes adds everything but the errors of an API, under one name.
func (s *scrape) addCountsAndTimes(key int16, name string, now, baseline wire.APIMetrics) {
	const group = "kafka_network_requestmetrics_"
	for version, count := range now.Versions {
		s.meter(group+"requests", "Requests by API and version.", count,
			"request", name, "version", strconv.Itoa(int(version)))
	}

	add := func(metric, help string, now, baseline histogram.Values, scale float64) {
		s.summary(group+metric, help, now, baseline, scale, "request", name)
	}
	add("requestbytes", "Size of the requests, in bytes.", now.Bytes, baseline.Bytes, unscaled)
	add("totaltimems", "Time from the arrival of a request until its response was sent, in ms.",
		now.Total, baseline.Total, millisPerMicro)

	local, remote := localAndRemoteTimes(key, now)
	baselineLocal, baselineRemote := localAndRemoteTimes(key, baseline)
	add("localtimems", "Time that this node worked on a request, in ms.", local, baselineLocal, millisPerMicro)
	add("remotetimems", "Time that a request waited for other controllers or new records, in ms. "+
		"It includes the wait for earlier responses on the same connection.", remote, baselineRemote, millisPerMicro)
	add("responsesendtimems", "Time to write a response to the network, in ms.",
		now.Sent, baseline.Sent, millisPerMicro)

	addZeros := func(metric, help string) {
		add(metric, help, zerosLike(now.Total), zerosLike(baseline.Total), unscaled)
	}
	const noSuchQueue = " It is always 0 ms, because YAKt has no such queue."
	addZeros("requestqueuetimems", "Time in the queue for a request thread."+noSuchQueue)
	addZeros("responsequeuetimems", "Time in the queue for a network thread."+noSuchQueue)
	addZeros("throttletimems", "Time that a quota delayed a response. It is always 0 ms: throttling is client-side.")
}

// localAndRemoteTimes divides the times of an API as Kafka does: into work on this node, and the wait for others.
// The server measures two steps: Begun until the handler has accepted a request, and Answered until it has the response.
func localAndRemoteTimes(key int16, api wire.APIMetrics) (local, remote histogram.Values) {
	// A query computes its response in the second step, and waits for nobody.
	if controller.ReadsImage(key) {
		return api.Answered, zerosLike(api.Total)
	}
	// A change or a fetch waits for the log in the second step.
	return api.Begun, api.Answered
}

// zerosLike returns a histogram with as many values as another has, which are all 0.
func zerosLike(other histogram.Values) histogram.Values { return histogram.Zeros(other.Count) }

// addSockets adds the connections of brokers and clients. YAKt has no network threads, so the label
// networkProcessor is missing.
func (s *scrape) addSockets() {
	const group = "kafka_server_socket_server_metrics_"
	now := &s.wire
	baseline := &s.rateBaseline.wire
	labels := []string{"listener", s.node.ListenerName}
	add := func(attribute, help string, count, baseline uint64) {
		s.traffic(prefixes{reporter: group, jmx: group}, attribute, help, count, baseline, s.rateSeconds, labels...)
	}

	s.untyped(group+"connection_count", "Open connections of brokers and clients.", float64(now.Open), labels...)
	add("connection_creation", "Accepted connections of brokers and clients.", now.Accepted, baseline.Accepted)
	add("connection_close", "Closed connections of brokers and clients.",
		closedConnections(now), closedConnections(baseline))
	add("incoming_byte", "Bytes received in requests.", now.BytesIn, baseline.BytesIn)
	add("outgoing_byte", "Bytes sent in responses.", now.BytesOut, baseline.BytesOut)

	// The server has the sizes of requests for each API. Their sum also tells the number of all requests.
	var sizes, baselineSizes histogram.Values
	for key, api := range now.APIs {
		sizes = sizes.Plus(api.Bytes)
		baselineSizes = baselineSizes.Plus(baseline.APIs[key].Bytes)
	}
	add("request", "Requests of brokers and clients.", sizes.Count, baselineSizes.Count)
	add("response", "Responses to brokers and clients.", now.Responses, baseline.Responses)
	recentSizes := sizes.Since(baselineSizes)
	s.gauge(group+"request_size_avg", "Mean size of the requests, in bytes.", recentSizes.Mean(), labels...)
	s.gauge(group+"request_size_max", "Size of the largest request, in bytes.", recentSizes.Max(), labels...)

	const pool = "kafka_network_socketserver_memorypool"
	s.gauge(pool+"used", "Memory of the requests that have no response yet, in bytes.", float64(now.RequestBytes))
	s.gauge(pool+"available", "Free memory for requests, in bytes.", float64(now.FreeRequestBytes))

	acceptRate := perSecond(now.Accepted, baseline.Accepted, s.rateSeconds)
	s.gauge(group+"broker_connection_accept_rate", "Connections per second that this node has accepted.", acceptRate)
	s.gauge(group+"connection_accept_rate", "Connections per second that a listener has accepted.",
		acceptRate, labels...)
}

// closedConnections returns how many of the accepted connections have ended.
func closedConnections(server *wire.Metrics) uint64 { return server.Accepted - uint64(server.Open) }

// addThreads adds the metrics about Kafka's threads. Goroutines take their place, so the idle share
// of the processors is the closest value.
func (s *scrape) addThreads() {
	const (
		server    = "kafka_network_socketserver_"
		pool      = "kafka_server_kafkarequesthandlerpool_"
		shareHelp = "Share of the processors that this process left idle. YAKt has no pools of network or request threads."
		totalHelp = "Time that this process left its processors idle since its start, in ns for each processor."
	)
	idle := s.idleProcessors()
	s.ratio(server+"networkprocessoravgidle", shareHelp, idle)

	for _, name := range []string{"requesthandleravgidle", "controllerrequesthandleravgidle"} {
		s.gauge(pool+name+"_percent", shareHelp, idle)
		s.counter(pool+name+"percent_total", totalHelp, s.idleNanos())
		s.counter(pool+name+"percent_count_total", totalHelp, s.idleNanos())
	}

	s.gauge("kafka_network_requestchannel_requestqueuesize", "Changes that wait in the queue of the active controller.",
		float64(s.controller.Waiting))
}
