package metrics

import (
	"math"
	"os"
	"strconv"
	"strings"
	"time"

	"yakt/controller/image"
	"yakt/records"
)

// addKafka adds the metrics of Apache's controllers, except those about requests.
func (s *scrape) addKafka() {
	img := s.node.Controller.Image()
	s.addQueue()
	s.addMetadata(img)
	s.addBrokers(img)
	s.addLoader(img)
	s.addServer()
	s.addLog()
	s.addRaft()
	s.addChannel()
}

// addQueue adds ControllerEventManager and the work of the active controller.
func (s *scrape) addQueue() {
	const manager, kc = "kafka_controller_controllereventmanager_", "kafka_controller_kafkacontroller_"
	c := &s.controller
	s.gauge(manager+"avgidleratio", "Share of the time in which the goroutine that changes metadata was idle.",
		s.idleShare((c.Busy - s.rateBaseline.controller.Busy).Seconds()))
	s.summary(manager+"eventqueuetimems", "Time that changes waited in the queue of the active controller, in ms.",
		c.Queued, s.quantileBaseline.controller.Queued, millisPerMicro)
	s.summary(manager+"eventqueueprocessingtimems",
		"Time from the start of a change until a majority of the controllers has it on disk, in ms.",
		c.Processed, s.quantileBaseline.controller.Processed, millisPerMicro)
	s.addActive()
	s.gauge(kc+"eventqueueoperationsstartedcount", "Changes that this node has planned as the active controller.",
		float64(c.Queued.Count))
	s.gauge(kc+"eventqueueoperationstimedoutcount", "Changes that this node refused because too many were waiting.",
		float64(c.Overloaded))
	s.gauge(kc+"newactivecontrollerscount", "Elected controllers that this node has heard of since its start.",
		float64(s.log.Leaders))
	s.gauge(kc+"timedoutbrokerheartbeatcount", "Brokers that this node has fenced because they were silent.",
		float64(c.Expired))
	s.flag(kc+"ignoredstaticvoters",
		"1 if this node was started with a list of voters. It only counts when a quorum starts for the first time.",
		s.node.ListedVoters)
}

func (s *scrape) addActive() {
	s.flag("kafka_controller_kafkacontroller_activecontrollercount",
		"1 if this node is the active controller. The sum over all nodes must be 1.", s.controller.Active)
}

// addMetadata adds the state of the metadata. Every controller reports it from its own copy.
func (s *scrape) addMetadata(img *image.Image) {
	const kc, stats = "kafka_controller_kafkacontroller_", "kafka_controller_controllerstats_"
	s.gauge(kc+"globaltopiccount", "Topics in the cluster.", float64(img.NumTopics()))
	s.gauge(kc+"globalpartitioncount", "Partitions in the cluster.", float64(img.NumPartitions()))
	s.gauge(kc+"offlinepartitionscount", "Partitions without a leader. Clients cannot use them. "+
		"Every controller reports them, so use the maximum instead of the sum.", float64(img.NumLeaderless()))
	s.gauge(kc+"preferredreplicaimbalancecount",
		"Partitions that their preferred broker does not lead, unless it is demoted.", float64(countUnpreferred(img)))
	s.gauge(kc+"metadataerrorcount", "Errors that this node has logged since its start, "+
		"such as a damaged snapshot or a change that cannot be written.", float64(s.node.LoggedErrors))
	s.gauge(kc+"lastappliedrecordoffset", "Offset of the last metadata record that this node has applied.",
		float64(img.EndOffset()-1))
	s.gauge(kc+"lastcommittedrecordoffset", "Offset of the last metadata record that this node knows as committed.",
		float64(s.log.HighWatermark-1))
	s.gauge(kc+"lastappliedrecordtimestamp", "Time of the last metadata record that this node has applied, in ms.",
		float64(img.Timestamp()))
	s.gauge(kc+"lastappliedrecordlagms", "Time since this node last had all committed records, in ms. "+
		"It grows while the node is cut off from the quorum, and is NaN until it joins one.",
		s.lagMillis(img, s.node.Log.Member()))
	s.meter(stats+"uncleanleaderelections", "New leaders that may lack records, as Apache counts them. "+
		"This node counts them since its start.", s.controller.Elections.Unclean)
	s.meter(stats+"electionfromeligibleleaderreplicas",
		"New leaders from the eligible leader replicas. They have all committed records.",
		s.controller.Elections.FromELR)
}

// lagMillis returns the time since this node last had all committed records, in milliseconds. It is NaN
// on a node that waits for its admission to a quorum. A member that has applied no record since its
// start is cut off at least since then.
func (s *scrape) lagMillis(img *image.Image, member bool) float64 {
	last := s.log.UpToDate
	switch written := time.UnixMilli(img.Timestamp()); {
	case !last.IsZero(): // unlike a timestamp, it does not depend on any clock being right
	case img.Timestamp() != 0 && !written.After(s.at):
		last = written
	case member:
		last = processStart
	default:
		return math.NaN()
	}
	return float64(max(s.at.Sub(last), 0).Milliseconds())
}

// addBrokers adds the states of the brokers.
func (s *scrape) addBrokers(img *image.Image) {
	const kc = "kafka_controller_kafkacontroller_"
	var active, fenced, stopping float64
	for b := range img.Brokers() {
		state := 30.0
		if b.InControlledShutdown {
			state = 20
			stopping++
		}
		if b.Fenced {
			state = 10
			fenced++
		} else {
			active++
		}
		s.gauge(kc+"brokerregistrationstate", "State of a broker: 10 fenced, 20 in controlled shutdown, 30 active.",
			state, "broker", strconv.Itoa(int(b.ID)))
	}
	s.gauge(kc+"activebrokercount", "Brokers that are registered and not fenced.", active)
	s.gauge(kc+"fencedbrokercount", "Brokers that are registered but fenced. They lead no partition.", fenced)
	s.gauge(kc+"controlledshutdownbrokercount", "Brokers that are stopping, or were shut down cleanly. "+
		"Those that have stopped are fenced too.", stopping)
	for id, silence := range s.controller.Heartbeats {
		if b, ok := img.Broker(id); !ok || b.Manual() {
			continue // it sends none
		}
		s.gauge(kc+"timesincelastheartbeatreceivedms", "Time since the last heartbeat of a broker, in ms. "+
			"Only the active controller knows it.", float64(silence.Milliseconds()), "broker", strconv.Itoa(int(id)))
	}
}

// addLoader adds MetadataLoader and SnapshotEmitter.
func (s *scrape) addLoader(img *image.Image) {
	const loader, emitter = "kafka_server_metadataloader_", "kafka_server_snapshotemitter_"
	s.gauge(loader+"avgidleratio", "Share of the time in which this node was not applying metadata records.",
		s.idleShare(float64(s.log.Applies.Sum-s.rateBaseline.log.Applies.Sum)/1e6))
	s.gauge(loader+"currentcontrollerid", "Id of the active controller. It is -1 while this node knows none.",
		float64(s.log.Leader))
	s.gauge(loader+"currentmetadataversion", "Level of metadata.version.", float64(img.MetadataVersion()))
	s.gauge(loader+"handleloadsnapshotcount", "Snapshots that this node has loaded since its start.",
		float64(s.controller.Restored))
	const level = "Level of a feature that the cluster has agreed on."
	for name, value := range img.Features() {
		s.gauge(loader+"finalizedlevel", level, float64(value), "featurename", name)
	}
	s.gauge(loader+"finalizedlevel", level, float64(img.KRaftVersion()), "featurename", records.FeatureKRaftVersion)
	s.gauge(emitter+"latestsnapshotgeneratedbytes", "Size of the newest snapshot, in bytes. It is 0 without any.",
		float64(s.log.SnapshotBytes))
	s.gauge(emitter+"latestsnapshotgeneratedagems", "Time since the newest snapshot or the start of this node, in ms.",
		float64(s.at.Sub(s.log.SnapshotTaken).Milliseconds()))
}

// addServer adds values that do not change, and the traffic of the disk.
func (s *scrape) addServer() {
	const server, node = "kafka_server_controllerserver_", "kafka_server_node_metrics_"
	s.gauge(server+"clusterid_info", "Id of the cluster. The value is always 1.", 1, "clusterid",
		s.node.Log.ClusterID())
	for _, f := range records.SupportedFeatures() {
		s.gauge(node+"maximum_supported_level", "Highest level of a feature that this node supports.",
			float64(f.Max), "feature_name", f.Name)
		s.gauge(node+"minimum_supported_level", "Lowest level of a feature that this node supports.",
			float64(f.Min), "feature_name", f.Name)
	}
	io, err := os.ReadFile("/proc/self/io")
	if err != nil {
		return // only Linux has it
	}
	for line := range strings.Lines(string(io)) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), ": ")
		n, _ := strconv.ParseFloat(value, 64)
		switch name {
		case "read_bytes":
			s.gauge(server+"linux_disk_read_bytes", "Bytes that this process has read from disks.", n)
		case "write_bytes":
			s.gauge(server+"linux_disk_write_bytes", "Bytes that this process has written to disks.", n)
		}
	}
}

// addLog adds the metadata log on disk.
func (s *scrape) addLog() {
	const log = "kafka_log_log_"
	labels := []string{"partition", "0", "topic", "__cluster_metadata"}
	s.gauge(log+"logstartoffset", "First offset of the metadata log on this node.", float64(s.log.StartOffset),
		labels...)
	s.gauge(log+"logendoffset", "Offset after the last metadata record on this node.", float64(s.log.EndOffset),
		labels...)
	s.gauge(log+"numlogsegments", "Files with the metadata log. YAKt keeps it in a Pebble database.",
		float64(s.log.Files), labels...)
	s.gauge(log+"size", "Size of the metadata log on disk, in bytes.", float64(s.log.DiskBytes), labels...)
	s.summary("kafka_log_logflushstats_logflushrateandtimems", "Time of each synced write to the disk, in ms.",
		s.log.SyncTimes, s.quantileBaseline.log.SyncTimes, millisPerMicro)
}

// addRaft adds KafkaRaftMetrics.
func (s *scrape) addRaft() {
	log, recent := &s.log, &s.rateBaseline.log
	const state = "Role of this node in the quorum: leader, follower, candidate, unattached or observer. " +
		"The value is always 1."
	s.untyped("kafka_server_raftmetrics_current_state", state, 1, "current_state", log.State)
	s.gauge("kafka_server_raft_metrics_current_state_info", state, 1, "current_state", log.State, "state", log.State)
	s.gauge("kafka_server_raft_metrics_current_state", state, 1, "state", log.State)

	highWatermark := float64(log.HighWatermark)
	if log.Leader < 0 {
		highWatermark = -1
	}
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
	s.raft("high-watermark", "End of the committed metadata log. It is -1 while this node knows no leader.",
		highWatermark)
	s.raft("log-end-offset", "End of the metadata log on this node, including records that are not committed.",
		float64(log.EndOffset))
	s.raft("log-end-epoch", "Epoch of the last metadata record on this node.", float64(log.EndEpoch))
	s.raft("number-of-voters", "Controllers that vote.", float64(log.Voters))
	s.raft("number-unknown-voter-connections", "Voters whose address this node does not know.",
		float64(max(log.Voters-len(s.node.Log.Voters()), 0))) // outside a quorum, the latter has the peers
	if s.controller.Active {
		s.raft("number-of-observers", "Brokers and other nodes that fetch the metadata log.",
			float64(s.controller.Observers+log.Learners))
		s.raft("uncommitted-voter-change", "1 while a change of the voters is not committed.",
			indicator(log.MembershipOpen))
	}
	s.raft("append-records-rate", "Records per second that this node has written as the leader.",
		perSecond(log.Appended, recent.Appended, s.rateSeconds))
	s.raft("fetch-records-rate", "Records per second that this node has received from the leader. "+
		"In YAKt the leader sends them; followers do not fetch.", perSecond(log.Followed, recent.Followed, s.rateSeconds))
	s.raft("poll-idle-ratio-avg", "Share of the time in which raft was not writing to the disk.",
		s.idleShare(float64(log.SyncTimes.Sum-recent.SyncTimes.Sum)/1e6))
	s.meanAndMax("commit-latency", "time from writing records as the leader until they are committed, in ms.",
		log.Commits.Since(recent.Commits))
	s.meanAndMax("election-latency", "time without a leader until an election succeeded, in ms.",
		log.Elections.Since(recent.Elections))
}

// addChannel adds the connections between controllers.
func (s *scrape) addChannel() {
	const prefix, jmx = "kafka_server_raft_channel_metrics_", "kafka_server_raftchannelmetrics_"
	now, recent := &s.log.Link, &s.rateBaseline.log.Link
	add := func(attribute, help string, now, recent uint64) {
		s.traffic(prefix, jmx, attribute, help, now, recent, s.rateSeconds)
	}
	both := func(attribute, help string, value float64) {
		s.gauge(prefix+attribute, help, value)
		s.gauge(jmx+attribute, help, value)
	}
	const open = "Open connections to other controllers."
	s.untyped(prefix+"connection_count", open, float64(now.Open))
	s.untyped(jmx+"connection_count", open, float64(now.Open))
	add("connection_creation", "Connections to other controllers since the start.", now.Opened, recent.Opened)
	add("connection_close", "Closed connections to other controllers.", now.Opened-now.Open, recent.Opened-recent.Open)
	add("incoming_byte", "Bytes received from other controllers.", now.BytesIn, recent.BytesIn)
	add("outgoing_byte", "Bytes sent to other controllers. "+
		"In YAKt they grow most on the leader, because it sends records and followers do not fetch.",
		now.BytesOut, recent.BytesOut)
	add("request", "Requests sent to other controllers. In YAKt the leader sends them; followers do not fetch.",
		now.Requests.Count, recent.Requests.Count)
	add("response", "Responses of other controllers to records and heartbeats.", now.Responses, recent.Responses)
	sizes := now.Requests.Since(recent.Requests)
	largest := sizes.Max()
	both("request_size_avg", "Mean size of the requests to other controllers, in bytes.", sizes.Mean())
	both("request_size_max", "Size of the largest request to another controller, in bytes.", largest)
	s.counter(jmx+"request_size_max_total",
		"Size of the largest request to another controller, in bytes. It can fall, although it is a counter.", largest)
}
