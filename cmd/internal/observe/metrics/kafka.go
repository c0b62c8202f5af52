package metrics

// This file adds the metrics that Apache's controllers have about the metadata, the brokers, the log and the quorum.
// They have Apache's names, so that existing dashboards and alerts keep working. Each function names the class or the
// group in Kafka that it stands for. docs/reference/metrics.md lists where a value differs, and requests.go has the rest.

import (
	"math"
	"os"
	"strconv"
	"strings"
	"time"

	"yakt/controller/image"
	"yakt/controller/report"
	"yakt/records"
)

// kafkaController begins the names in Kafka's group KafkaController.
const kafkaController = "kafka_controller_kafkacontroller_"

// These are the values that Kafka gives to the metric BrokerRegistrationState.
const (
	stateFenced             = 10
	stateControlledShutdown = 20
	stateActive             = 30
)

// addKafka adds the metrics of Apache's controllers, except those about requests.
func (s *scrape) addKafka() {
	img := s.node.Controller.Image()
	s.addQueue()
	s.addMetadata(img)
	s.addBrokers(img)
	s.addHeartbeats(img)
	s.addLoader(img)
	s.addServer()
	s.addDiskTraffic()
	s.addLog()
	s.addRaftState()
	s.addRaftRates()
	s.addChannel()
}

// addQueue adds ControllerEventManager, and the work of the active controller in KafkaController.
func (s *scrape) addQueue() {
	const manager = "kafka_controller_controllereventmanager_"
	now := &s.controller
	baseline := &s.quantileBaseline.controller

	busy := now.Busy - s.rateBaseline.controller.Busy
	s.gauge(manager+"avgidleratio", "Share of the time in which the goroutine that changes metadata was idle.",
		s.idleShare(busy.Seconds()))
	s.summary(manager+"eventqueuetimems", "Time that changes waited in the queue of the active controller, in ms.",
		now.Queued, baseline.Queued, millisPerMicro)
	s.summary(manager+"eventqueueprocessingtimems",
		"Time from the start of a change until a majority of the controllers has it on disk, in ms.",
		now.Processed, baseline.Processed, millisPerMicro)

	s.addActive()
	s.gauge(kafkaController+"eventqueueoperationsstartedcount",
		"Operations that this node has processed as the active controller.", float64(now.Queued.Count))
	s.gauge(kafkaController+"eventqueueoperationstimedoutcount",
		"Changes that this node refused because too many were waiting.", float64(now.Overloaded))
	s.gauge(kafkaController+"newactivecontrollerscount",
		"New active controllers that this node has seen since its start.", float64(s.log.Leaders))
	s.gauge(kafkaController+"timedoutbrokerheartbeatcount",
		"Brokers that this node has fenced because their heartbeats timed out.", float64(now.Expired))
	s.flag(kafkaController+"ignoredstaticvoters",
		"1 if this node was started with a list of voters, which is only used to bootstrap a quorum.",
		s.node.ListedVoters)
}

// addActive adds ActiveControllerCount. A node that does not serve yet has it too, with the value 0.
func (s *scrape) addActive() {
	s.flag("kafka_controller_kafkacontroller_activecontrollercount",
		"1 if this node is the active controller. The sum over all nodes must be 1.", s.controller.Active)
}

// addMetadata adds the state of the metadata in KafkaController, and the elections in ControllerStats. Every
// controller reports them from its own copy.
func (s *scrape) addMetadata(img *image.Image) {
	s.gauge(kafkaController+"globaltopiccount", "Topics in the cluster.", float64(img.NumTopics()))
	s.gauge(kafkaController+"globalpartitioncount", "Partitions in the cluster.", float64(img.NumPartitions()))
	s.gauge(kafkaController+"offlinepartitionscount", "Partitions without a leader. Clients cannot use them. "+
		"Every controller reports them, so use the maximum instead of the sum.", float64(img.NumLeaderless()))
	s.gauge(kafkaController+"preferredreplicaimbalancecount",
		"Partitions not led by their preferred replica, unless that broker is demoted.", float64(countUnpreferred(img)))
	s.gauge(kafkaController+"metadataerrorcount", "Errors that this node has logged since its start, "+
		"such as a damaged snapshot or a change that cannot be written.", float64(s.node.LoggedErrors))

	// An end offset and a high watermark are one beyond the last record.
	s.gauge(kafkaController+"lastappliedrecordoffset",
		"Offset of the last metadata record that this node has applied.", float64(img.EndOffset()-1))
	s.gauge(kafkaController+"lastcommittedrecordoffset",
		"Offset of the last metadata record that this node knows as committed.", float64(s.log.HighWatermark-1))
	s.gauge(kafkaController+"lastappliedrecordtimestamp",
		"Time of the last metadata record that this node has applied, in ms.", float64(img.Timestamp()))
	s.gauge(kafkaController+"lastappliedrecordlagms", "Time since this node last had all committed records, in ms. "+
		"It grows while the node is cut off from the quorum, and is NaN until it joins one.",
		s.lagMillis(img, s.node.Log.Member()))

	const stats = "kafka_controller_controllerstats_"
	s.meter(stats+"uncleanleaderelections", "Unclean leader elections since the start of this node, "+
		"counted as Apache counts them.", s.controller.Elections.Unclean)
	s.meter(stats+"electionfromeligibleleaderreplicas",
		"Leader elections from the eligible leader replicas, without data loss.",
		s.controller.Elections.FromELR)
}

// countUnpreferred counts the partitions that their preferred leader should lead, and does not. A demoted broker is
// meant to lead as little as possible, so its partitions only count while they have no leader at all.
func countUnpreferred(img *image.Image) int {
	count := img.NumUnpreferred()
	demoted := report.Demoted(img)
	if len(demoted) == 0 {
		return count
	}

	img.EachUnpreferred(image.Place{}, func(_ *image.Topic, _ int32, partition *image.Partition) bool {
		if demoted[partition.Preferred()] && partition.HasLeader() {
			count--
		}
		return true
	})
	return count
}

// lagMillis returns the time since this node last had all committed records, in milliseconds. It is NaN on a node
// that waits for its admission to a quorum, so that such a node causes no alert for being cut off.
func (s *scrape) lagMillis(img *image.Image, isMember bool) float64 {
	lastRecordAt := time.UnixMilli(img.Timestamp())
	hasPlausibleRecord := img.Timestamp() != 0 && !lastRecordAt.After(s.at)

	var upToDateAt time.Time
	switch {
	case !s.log.UpToDate.IsZero():
		// The node's own observation comes first. Unlike a timestamp, it does not depend on any clock being right.
		upToDateAt = s.log.UpToDate
	case hasPlausibleRecord:
		upToDateAt = lastRecordAt
	case isMember:
		// A member that has applied no record since its start is cut off at least since then.
		upToDateAt = processStart
	default:
		return math.NaN()
	}

	lag := max(s.at.Sub(upToDateAt), 0)
	return float64(lag.Milliseconds())
}

// addBrokers adds the states of the brokers in KafkaController. As in Apache, a broker in controlled shutdown also
// counts as either active or fenced.
func (s *scrape) addBrokers(img *image.Image) {
	var active, fenced, stopping float64
	for broker := range img.Brokers() {
		if broker.Fenced {
			fenced++
		} else {
			active++
		}
		if broker.InControlledShutdown {
			stopping++
		}
		s.gauge(kafkaController+"brokerregistrationstate",
			"State of a broker: 10 fenced, 20 in controlled shutdown, 30 active.",
			registrationState(broker), "broker", strconv.Itoa(int(broker.ID)))
	}

	s.gauge(kafkaController+"activebrokercount", "Brokers that are registered and not fenced.", active)
	s.gauge(kafkaController+"fencedbrokercount", "Brokers that are registered but fenced. They lead no partition.",
		fenced)
	s.gauge(kafkaController+"controlledshutdownbrokercount", "Brokers that are stopping, or were shut down cleanly. "+
		"Stopped brokers also count as fenced.", stopping)
}

// registrationState returns the value of BrokerRegistrationState for a broker.
func registrationState(broker *image.Broker) float64 {
	switch {
	case broker.Fenced:
		return stateFenced
	case broker.InControlledShutdown:
		return stateControlledShutdown
	default:
		return stateActive
	}
}

// addHeartbeats adds TimeSinceLastHeartbeatReceivedMs for each broker.
func (s *scrape) addHeartbeats(img *image.Image) {
	for id, silence := range s.controller.Heartbeats {
		// A broker that is gone, or was registered by hand, sends no heartbeats.
		broker, registered := img.Broker(id)
		if !registered || broker.Manual() {
			continue
		}
		s.gauge(kafkaController+"timesincelastheartbeatreceivedms", "Time since the last heartbeat of a broker, in ms. "+
			"Only the active controller knows it.", float64(silence.Milliseconds()), "broker", strconv.Itoa(int(id)))
	}
}

// addLoader adds MetadataLoader and SnapshotEmitter.
func (s *scrape) addLoader(img *image.Image) {
	const loader = "kafka_server_metadataloader_"
	applyMicros := s.log.Applies.Sum - s.rateBaseline.log.Applies.Sum
	s.gauge(loader+"avgidleratio", "Share of the time in which this node was not applying metadata records.",
		s.idleShare(float64(applyMicros)/microsPerSecond))
	s.gauge(loader+"currentcontrollerid", "Id of the active controller. It is -1 while this node knows none.",
		float64(s.log.Leader))
	s.gauge(loader+"currentmetadataversion", "Level of metadata.version.", float64(img.MetadataVersion()))
	s.gauge(loader+"handleloadsnapshotcount", "Snapshots that this node has loaded since its start.",
		float64(s.controller.Restored))

	// The image keeps kraft.version apart from the other features.
	const levelHelp = "Level of a feature that the cluster has agreed on."
	for name, level := range img.Features() {
		s.gauge(loader+"finalizedlevel", levelHelp, float64(level), "featurename", name)
	}
	s.gauge(loader+"finalizedlevel", levelHelp, float64(img.KRaftVersion()), "featurename", records.FeatureKRaftVersion)

	const emitter = "kafka_server_snapshotemitter_"
	snapshotAge := s.at.Sub(s.log.SnapshotTaken)
	s.gauge(emitter+"latestsnapshotgeneratedbytes", "Size of the newest snapshot, in bytes. It is 0 without any.",
		float64(s.log.SnapshotBytes))
	s.gauge(emitter+"latestsnapshotgeneratedagems", "Time since the newest snapshot or the start of this node, in ms.",
		float64(snapshotAge.Milliseconds()))
}

// controllerServer begins the names in Kafka's group ControllerServer.
const controllerServer = "kafka_server_controllerserver_"

// addServer adds the values of ControllerServer and NodeMetrics that do not change.
func (s *scrape) addServer() {
	s.gauge(controllerServer+"clusterid_info", "Id of the cluster. The value is always 1.", 1,
		"clusterid", s.node.Log.ClusterID())

	const node = "kafka_server_node_metrics_"
	for _, feature := range records.SupportedFeatures() {
		s.gauge(node+"maximum_supported_level", "Highest level of a feature that this node supports.",
			float64(feature.Max), "feature_name", feature.Name)
		s.gauge(node+"minimum_supported_level", "Lowest level of a feature that this node supports.",
			float64(feature.Min), "feature_name", feature.Name)
	}
}

// addDiskTraffic adds the bytes that the process has read from disks and written to them, in ControllerServer.
func (s *scrape) addDiskTraffic() {
	counters, err := os.ReadFile("/proc/self/io")
	if err != nil {
		return // Only Linux has this file.
	}

	for line := range strings.Lines(string(counters)) {
		name, text, _ := strings.Cut(strings.TrimSpace(line), ": ")
		bytes, _ := strconv.ParseFloat(text, 64)
		switch name {
		case "read_bytes":
			s.gauge(controllerServer+"linux_disk_read_bytes", "Bytes that this process has read from disks.", bytes)
		case "write_bytes":
			s.gauge(controllerServer+"linux_disk_write_bytes", "Bytes that this process has written to disks.", bytes)
		}
	}
}

// addLog adds Log and LogFlushStats for the metadata log on disk. In Kafka that is a partition like any other.
func (s *scrape) addLog() {
	const group = "kafka_log_log_"
	labels := []string{"partition", "0", "topic", "__cluster_metadata"}
	s.gauge(group+"logstartoffset", "First offset of the metadata log on this node.",
		float64(s.log.StartOffset), labels...)
	s.gauge(group+"logendoffset", "Offset after the last metadata record on this node.",
		float64(s.log.EndOffset), labels...)
	s.gauge(group+"numlogsegments", "Files of the Pebble database that holds the metadata log.",
		float64(s.log.Files), labels...)
	s.gauge(group+"size", "Size of the metadata log on disk, in bytes.", float64(s.log.DiskBytes), labels...)

	s.summary("kafka_log_logflushstats_logflushrateandtimems", "Time of each synced write to the disk, in ms.",
		s.log.SyncTimes, s.quantileBaseline.log.SyncTimes, millisPerMicro)
}

// addRaftState adds the part of KafkaRaftMetrics about this node's role, its log and the members of the quorum.
func (s *scrape) addRaftState() {
	log := &s.log

	// The role is a text, so it becomes a label. Dashboards know three forms of this series.
	const stateHelp = "Role of this node in the quorum: leader, follower, candidate, unattached or observer. " +
		"The value is always 1."
	s.untyped("kafka_server_raftmetrics_current_state", stateHelp, 1, "current_state", log.State)
	s.gauge("kafka_server_raft_metrics_current_state_info", stateHelp, 1, "current_state", log.State, "state", log.State)
	s.gauge("kafka_server_raft_metrics_current_state", stateHelp, 1, "state", log.State)

	s.raft("current-leader", "Id of the leader of the quorum. It is -1 while this node knows none.",
		float64(log.Leader))
	s.raft("current-epoch", "Epoch of the quorum. Each election raises it.", float64(log.Epoch))
	s.raft("current-vote", "Id of the node that got this node's vote in the current epoch, or -1.",
		float64(log.Vote.ID))
	if log.Vote.ID >= 0 {
		s.gauge("kafka_server_raft_metrics_current_vote_directory_id_info",
			"Directory id of the node that got this node's vote in the current epoch. The value is always 1.", 1,
			"current_vote_directory_id", log.Vote.DirectoryID.String())
	}

	highWatermark := float64(log.HighWatermark)
	if log.Leader < 0 {
		highWatermark = -1
	}
	s.raft("high-watermark", "End of the committed metadata log. It is -1 while this node knows no leader.",
		highWatermark)
	s.raft("log-end-offset", "End of the metadata log on this node, including records that are not committed.",
		float64(log.EndOffset))
	s.raft("log-end-epoch", "Epoch of the last metadata record on this node.", float64(log.EndEpoch))

	// Outside a quorum, Log.Voters returns the peers instead, so the difference can be negative.
	withAddress := len(s.node.Log.Voters())
	withoutAddress := max(log.Voters-withAddress, 0)
	s.raft("number-of-voters", "Controllers that vote.", float64(log.Voters))
	s.raft("number-unknown-voter-connections", "Voters whose address this node does not know.",
		float64(withoutAddress))
	if s.controller.Active {
		s.raft("number-of-observers", "Brokers and other nodes that fetch the metadata log.",
			float64(s.controller.Observers+log.Learners))
		s.raft("uncommitted-voter-change", "1 while a change of the voters is not committed.",
			indicator(log.MembershipOpen))
	}
}

// addRaftRates adds the part of KafkaRaftMetrics about recent throughput and latencies.
func (s *scrape) addRaftRates() {
	now := &s.log
	baseline := &s.rateBaseline.log

	s.raft("append-records-rate", "Records per second that this node has written as the leader.",
		perSecond(now.Appended, baseline.Appended, s.rateSeconds))
	s.raft("fetch-records-rate", "Records per second that this node has received from the leader. "+
		"In YAKt the leader sends them; followers do not fetch.",
		perSecond(now.Followed, baseline.Followed, s.rateSeconds))

	syncMicros := now.SyncTimes.Sum - baseline.SyncTimes.Sum
	s.raft("poll-idle-ratio-avg", "Share of the time in which raft was not writing to the disk.",
		s.idleShare(float64(syncMicros)/microsPerSecond))

	s.meanAndMax("commit-latency", "time from writing records as the leader until they are committed, in ms.",
		now.Commits.Since(baseline.Commits))
	s.meanAndMax("election-latency", "time without a leader until an election succeeded, in ms.",
		now.Elections.Since(baseline.Elections))
}

// addChannel adds Kafka's group raft-channel-metrics, which is about the connections between controllers.
func (s *scrape) addChannel() {
	group := prefixes{reporter: "kafka_server_raft_channel_metrics_", jmx: "kafka_server_raftchannelmetrics_"}
	now := &s.log.Link
	baseline := &s.rateBaseline.log.Link
	addTraffic := func(attribute, help string, count, baseline uint64) {
		s.traffic(group, attribute, help, count, baseline, s.rateSeconds)
	}
	addGauge := func(attribute, help string, value float64) {
		s.gauge(group.reporter+attribute, help, value)
		s.gauge(group.jmx+attribute, help, value)
	}

	const openHelp = "Open connections to other controllers."
	s.untyped(group.reporter+"connection_count", openHelp, float64(now.Open))
	s.untyped(group.jmx+"connection_count", openHelp, float64(now.Open))
	addTraffic("connection_creation", "Connections to other controllers since the start.", now.Opened, baseline.Opened)
	addTraffic("connection_close", "Closed connections to other controllers.",
		now.Opened-now.Open, baseline.Opened-baseline.Open)

	addTraffic("incoming_byte", "Bytes received from other controllers.", now.BytesIn, baseline.BytesIn)
	addTraffic("outgoing_byte", "Bytes sent to other controllers. "+
		"In YAKt they grow most on the leader, because it sends records and followers do not fetch.",
		now.BytesOut, baseline.BytesOut)
	addTraffic("request", "Requests sent to other controllers. In YAKt the leader sends them; followers do not fetch.",
		now.Requests.Count, baseline.Requests.Count)
	addTraffic("response", "Responses of other controllers to records and heartbeats.",
		now.Responses, baseline.Responses)

	recentSizes := now.Requests.Since(baseline.Requests)
	largest := recentSizes.Max()
	addGauge("request_size_avg", "Mean size of the requests to other controllers, in bytes.", recentSizes.Mean())
	addGauge("request_size_max", "Size of the largest request to another controller, in bytes.", largest)
	s.counter(group.jmx+"request_size_max_total",
		"Size of the largest request to another controller, in bytes. Treat it as a gauge: it can fall.", largest)
}
