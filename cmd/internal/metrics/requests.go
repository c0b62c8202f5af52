package metrics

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
	for key, now := range s.wire.APIs {
		s.addAPI(key, now, s.quantileBaseline.wire.APIs[key])
	}
	s.addSockets()
	s.addThreads()
}

// apiName returns Apache's name of an API.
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

// errorName returns Kafka's name of an error code.
func errorName(code int16) string {
	if code == 0 {
		return "NONE"
	}
	if e := kerr.TypedErrorForCode(code); e != nil {
		return e.Message
	}
	return strconv.Itoa(int(code))
}

// addAPI adds RequestMetrics for one API.
func (s *scrape) addAPI(key int16, now, long wire.APIMetrics) {
	name := apiName(key)
	for code, n := range now.Errors {
		s.meter("kafka_network_requestmetrics_errors", "Error codes in responses. NONE counts successes.", n,
			"error", errorName(code), "request", name)
	}
	s.addTimes(key, name, now, long)
	if kmsg.Key(key) == kmsg.Fetch {
		s.addTimes(key, "FetchFollower", now, long) // the other name in Apache, for fetches of brokers
	}
}

// addTimes adds everything but the errors of an API, under one name.
func (s *scrape) addTimes(key int16, name string, now, long wire.APIMetrics) {
	const group = "kafka_network_requestmetrics_"
	for version, n := range now.Versions {
		s.meter(group+"requests", "Requests by API and version.", n,
			"request", name, "version", strconv.Itoa(int(version)))
	}
	add := func(metric, help string, now, long histogram.Values, unit float64) {
		s.summary(group+metric, help, now, long, unit, "request", name)
	}
	add("requestbytes", "Size of the requests, in bytes.", now.Bytes, long.Bytes, 1)
	add("totaltimems", "Time from the arrival of a request until its response was sent, in ms.",
		now.Total, long.Total, millisPerMicro)
	// Changes and fetches wait for the log after their start. Queries only compute.
	local, longLocal, remote, longRemote := now.Begun, long.Begun, now.Answered, long.Answered
	if controller.ReadsImage(key) {
		local, longLocal, remote, longRemote = remote, longRemote, zerosLike(now.Total), zerosLike(long.Total)
	}
	add("localtimems", "Time that this node worked on a request, in ms.", local, longLocal, millisPerMicro)
	add("remotetimems", "Time that a request waited for other controllers or new records, in ms. "+
		"It includes the wait for earlier responses on the same connection.", remote, longRemote, millisPerMicro)
	add("responsesendtimems", "Time to write a response to the network, in ms.", now.Sent, long.Sent, millisPerMicro)
	const never = " It is always 0 ms, because YAKt has no such queue."
	add("requestqueuetimems", "Time in the queue for a request thread."+never, zerosLike(now.Total), zerosLike(long.Total), 1)
	add("responsequeuetimems", "Time in the queue for a network thread."+never, zerosLike(now.Total), zerosLike(long.Total), 1)
	add("throttletimems", "Time that a quota delayed a response. It is always 0 ms, because clients wait instead.",
		zerosLike(now.Total), zerosLike(long.Total), 1)
}

// zerosLike returns as many zeros as v has values.
func zerosLike(v histogram.Values) histogram.Values { return histogram.Zeros(v.Count) }

// addSockets adds the connections of brokers and clients. YAKt has no network threads, so the label
// networkProcessor is missing.
func (s *scrape) addSockets() {
	const group = "kafka_server_socket_server_metrics_"
	now, recent := &s.wire, &s.rateBaseline.wire
	labels := []string{"listener", s.node.ListenerName}
	add := func(attribute, help string, now, recent uint64) {
		s.traffic(group, group, attribute, help, now, recent, s.rateSeconds, labels...)
	}
	s.untyped(group+"connection_count", "Open connections of brokers and clients.", float64(now.Open), labels...)
	add("connection_creation", "Accepted connections of brokers and clients.", now.Accepted, recent.Accepted)
	add("connection_close", "Closed connections of brokers and clients.",
		now.Accepted-uint64(now.Open), recent.Accepted-uint64(recent.Open))
	add("incoming_byte", "Bytes received in requests.", now.BytesIn, recent.BytesIn)
	add("outgoing_byte", "Bytes sent in responses.", now.BytesOut, recent.BytesOut)
	var requests, before histogram.Values
	for key, api := range now.APIs {
		requests, before = requests.Plus(api.Bytes), before.Plus(recent.APIs[key].Bytes)
	}
	add("request", "Requests of brokers and clients.", requests.Count, before.Count)
	add("response", "Responses to brokers and clients.", now.Responses, recent.Responses)
	sizes := requests.Since(before)
	s.gauge(group+"request_size_avg", "Mean size of the requests, in bytes.", sizes.Mean(), labels...)
	s.gauge(group+"request_size_max", "Size of the largest request, in bytes.", sizes.Max(), labels...)
	const pool = "kafka_network_socketserver_memorypool"
	s.gauge(pool+"used", "Memory of the requests that have no response yet, in bytes.", float64(now.RequestBytes))
	s.gauge(pool+"available", "Memory that further requests may take, in bytes.", float64(now.FreeRequestBytes))
	accepted := perSecond(now.Accepted, recent.Accepted, s.rateSeconds)
	s.gauge(group+"broker_connection_accept_rate", "Connections per second that this node has accepted.", accepted)
	s.gauge(group+"connection_accept_rate", "Connections per second that a listener has accepted.", accepted, labels...)
}

// addThreads adds the metrics about Kafka's threads. Goroutines take their place, so the idle share
// of the processors is the closest value.
func (s *scrape) addThreads() {
	const server, pool = "kafka_network_socketserver_", "kafka_server_kafkarequesthandlerpool_"
	const help = "Share of the processors that this process left idle. YAKt has no such threads."
	idle := s.idleProcessors()
	s.ratio(server+"networkprocessoravgidle", help, idle)
	for _, name := range []string{"requesthandleravgidle", "controllerrequesthandleravgidle"} {
		s.gauge(pool+name+"_percent", help, idle)
		const total = "Time that this process left its processors idle since its start, in ns for each processor."
		s.counter(pool+name+"percent_total", total, s.idleNanos())
		s.counter(pool+name+"percent_count_total", total, s.idleNanos())
	}
	s.gauge("kafka_network_requestchannel_requestqueuesize", "Changes that wait in the queue of the active controller.",
		float64(s.controller.Waiting))
}
