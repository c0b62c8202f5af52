package codes

import "yakt/httpapi/health"

// brokerCodes is the part of codeTable about the state of brokers.
var brokerCodes = []codeEntry{
	{
		code: "BROKER_FENCED", severity: health.Warning,
		meaning: `A registered broker leads no partitions and is hidden from clients. It has shut down, crashed, lost its session,
			or is still starting. {yakt events --broker ID} shows which.`,
		action: `If it is starting, wait: log recovery after a crash can take long. Otherwise start it with its data, or
			[decommission it](operate/balancing.md#decommission-a-broker). If it is running and makes no progress, check its log and its
			network path to the controllers. If it is running and also listed under {BROKER_KNOWS_LOST_RECORDS}, {BROKER_REFUSED} or
			{BROKER_LOGIN_FAILED}, follow that check instead. If you have drained and stopped it, finish with {yakt unregister ID}.`,
	},
	{
		code: "BROKER_CRASHED", severity: health.Warning, except: exception{health.Failure, "if it leads a partition"},
		meaning: `A broker process has exited, but is not fenced yet. Usually some of its partitions lack two other live in-sync
			replicas, so it [stays in their ISRs](reference/failures.md#when-a-broker-crashes) until its session expires. Until then they
			acknowledge no write with {acks=all}. Those that it leads are unavailable, but not counted as offline.`,
		action: `Find the cause in the broker or kernel log, and start the broker with its data.`,
	},
	{
		code: "BROKER_SILENT", severity: health.Warning, except: exception{health.Failure, "if no usable broker remains"},
		meaning: `A broker has sent no heartbeat for half a session or five seconds, whichever is shorter. A broker with a long
			heartbeat interval gets more time. It keeps leading its partitions until its session expires, which
			[can be extended](reference/failures.md#when-brokers-cannot-reach-the-active-controller).

			If all brokers are silent after a failover, they may not have found the active controller. They still serve their
			partitions, but cannot forward changes.`,
		action: `Check the machine, the process (for example, long GC pauses) and the network. Make sure that the broker's
			{controller.quorum.bootstrap.servers} lists every controller.`,
	},
	{
		code: "BROKER_STALLED", severity: health.Failure,
		meaning: `A broker still sends heartbeats, so it is not fenced, but it has
			[stopped working](reference/failures.md#when-a-broker-is-sick). For at least 30 seconds it has applied no metadata, or has
			not answered the controller's requests about its logs. The usual cause is a disk that hangs.

			A demotion does not end this failure. The broker may never learn of it, and then keeps its consumers waiting and
			acknowledges {acks=1} messages that are lost.`,
		action: `If the remedy says so, stop the broker with SIGTERM, so that its clients move to the other replicas.
			Kill it if its port is still open after 30 seconds.
			No {acks=all} message is lost, but recent {acks=1} messages can be. The process may not exit while its disk hangs.
			**Keep it from restarting until the cause is repaired**: check its disks, its kernel log and its network path to the controllers.

			If several brokers are stalled, look for a common cause first. If {yakt can-stop ID} objects, the remedy names the partitions
			that would suffer until the repair. Before you accept that, turn off their unclean elections, or they can lose {acks=all} messages.`,
	},
	{
		code: "LEADER_ISOLATED", severity: health.Failure,
		meaning: `A leader has removed its followers from the ISR, although they are healthy and no other leader misses them.
			They probably cannot connect to it. Its partitions are below {min.insync.replicas}, so producers with {acks=all} fail.`,
		action: `If the remedy says so, restart the broker, and run {yakt demote ID --yes} so that it does not lead again. A demotion
			alone does not help, because it elects only from the ISR. The stop lets an eligible leader replica take over, which has all
			{acks=all} messages. The {acks=1} messages since the followers last fetched are lost.

			Without eligible leader replicas, no election is safe. In either case, repair the leader's listener, certificate or firewall,
			and then run {yakt demote ID --undo}.`,
	},
	{
		code: "BROKER_LAGGING", severity: health.Warning,
		meaning: `A broker does not fetch or apply the metadata log, so its new partitions accept no messages and other brokers
			cannot finish a controlled shutdown. It still sends heartbeats, so it is not fenced for its metadata lag.
			A broker that stops altogether is reported as {BROKER_STALLED} instead.`,
		action: `Read its log. Look for a wrong MTU that drops large packets, a slow disk or an overloaded process.`,
	},
	{
		code: "BROKER_STOPPING", severity: health.Warning,
		meaning: `A broker is in controlled shutdown, which finishes once all other brokers know the new leaders.`,
		action:  `Wait, then start it again. If the shutdown hangs, look for {BROKER_LAGGING}.`,
	},
	{
		code: "BROKER_UNKNOWN", severity: health.Warning,
		meaning: `A broker's state is unknown: the active controller has not heard enough from it yet or awaits its answer to a query,
			or it has closed its connections. After a failover, this clears within seconds.`,
		action: `If the warning persists, check the process, and the network between it and the controllers in both directions.`,
	},
	{
		code: "BROKER_UNRESPONSIVE", severity: health.Failure, except: exception{health.Warning, "if it leads no partition"},
		meaning: `For 30 seconds, a broker has accepted the controller's connections and answered nothing, while other brokers answer.
			Either it is at {max.connections} and serves only its connected clients, or a hung disk blocks all its request handlers.`,
		action: `If its connected clients work, raise the limit or close idle clients. Otherwise ask {yakt can-stop ID}, and stop
			the broker as for {BROKER_STALLED}.`,
	},
	{
		code: "BROKER_QUERIES_SUSPENDED", severity: health.Warning,
		meaning: `A broker has left two requests unanswered, so the controller has
			[stopped querying it](reference/failures.md#queries-to-brokers). A disk may still hang. {yakt can-stop} and the balancer
			do not rely on the broker, and elections avoid it.

			A network that has dropped large packets can cause this too, often for all brokers. The suspension outlasts its repair.`,
		action: `Check its disks. If one hangs, ask {yakt can-stop ID}, and stop the broker as for {BROKER_STALLED}.
			If all work, run {yakt brokers resume-queries ID}. During a hang, that would block two more request handlers.`,
	},
	{
		code: "BROKER_SLOW", severity: health.Note,
		meaning: `A broker takes half a second or more for each request of the controller. Its leader changes take longer, and may
			[rely on a steady ISR](reference/balancer.md#no-leader-loses-records).`,
		action: `Check the broker's request queue, CPU and garbage collection, and the network from the controllers.`,
	},
	{
		code: "BROKER_THROTTLES_CONTROLLER", severity: health.Note,
		meaning: `The controller's user exceeds its quota {request_percentage} or {consumer_byte_rate} on a broker, usually because clients
			share that user. The broker is then slow for the controller, and may keep unclean recovery from learning the leader epochs of its logs.`,
		action: `Give the controller a user of its own in {yakt.broker.client.config}, or raise the quota.`,
	},
	{
		code: "BROKER_MONITORING_OFF", severity: health.Note,
		meaning: `The controller sends no [periodic queries](reference/failures.md#queries-to-brokers) to the brokers.`,
		action:  `Monitor their disks and certificates in another way, or remove {yakt.broker.monitoring.enable=false}.`,
	},
	{
		code: "BROKER_ADDRESS_SHARED", severity: health.Warning, except: exception{health.Failure, "if two leaders share their only address"},
		meaning: `A broker advertises the same host and port as another node, often because of a copied properties file. Clients and
			followers reach only one of the two.`,
		action: `Give each broker its own {advertised.listeners}, and restart the changed brokers.`,
	},
	{
		code: "BROKER_DISK_FAILED", severity: health.Warning, except: exception{health.Failure, "if a leader's replica is or may be on that disk"},
		meaning: `A broker's log directory has failed, and its replicas are offline. The broker's other directories still work.
			The check shows the directory's path, or its {directory.id} from {meta.properties} if the controller cannot ask the broker.`,
		action: `Repair or replace the disk, and restart the broker. If
			{PARTITIONS_OFFLINE} is also raised, try to save the disk first: it may hold the only complete replicas, and
			[those partitions stay offline](recover/offline-partitions.md#when-a-broker-returns-with-a-new-disk) with a new disk.

			The check also reports an in-sync replica that cannot lead because it is assigned to a directory that the broker no longer
			has. The active controller corrects such assignments once it has heard
			from all brokers, unless this broker has a failed disk. In that case, restart the broker while the partitions have a
			leader, so that it reports its directories again.`,
	},
	{
		code: "BROKER_COPY_ABANDONED", severity: health.Warning,
		meaning: `A move between a broker's disks cannot end, because the replica's disk has failed during the copy. The unfinished copy
			remains in a folder whose name ends with {-future}. The check lists that folder, with {*} for the random id in its name.`,
		action: `Stop the broker, move the folder out of its log directory, and only then start the broker again. If the disk has yet to be
			replaced, do both in one stop. Keep the folder until all replicas of its partition are in sync.
			The check also clears if the replica moves to another broker.`,
	},
	{
		code: "BROKER_REFUSED", severity: health.Warning,
		meaning: `A controller rejected a broker's registration within the last minute, or keeps rejecting its requests. The warning
			clears when the broker registers or the rejections stop.`,
		action: `| reason | what to do |
			| --- | --- |
			| different cluster id, or {INCONSISTENT_CLUSTER_ID} in the broker's log | The id is in each log directory's {meta.properties}. If the broker has data, point it to its own cluster. Only if it has none, empty and reformat its directories. |
			| Kafka release too old | Upgrade the broker. If the cluster is new and empty, you can instead [create it again](migrate/kafka-3.9.md#start-a-new-cluster) with a lower {--metadata-version}. |
			| duplicate broker id ({DUPLICATE_BROKER_REGISTRATION}) | Stop one of the two processes. After a crash, this clears when the previous session expires. |
			| {STALE_BROKER_EPOCH} | The id was unregistered or taken by another process, or a restore has lost the registration. Restart the broker, or stop it permanently. |
			| {CLUSTER_AUTHORIZATION_FAILED} | [Grant](reference/access-control.md#authorization) its principal {ClusterAction}. |
			| {PRINCIPAL_DESERIALIZATION_FAILURE} | The broker cannot forward requests. Its {principal.builder.class} must serialize principals as Kafka's default builder does. |`,
	},
	{
		code: "BROKER_ONLY_FETCHES", severity: health.Warning,
		meaning: `A broker has fetched metadata for 15 seconds without a registration or heartbeat. Brokers fetch from the address in
			their static config, but send other requests to the active controller's advertised address. That address is often
			{localhost}, from Kafka's sample file. After a controller failover, the check can also list a broker that is
			recovering its logs, if no other broker is healthy. That broker only needs time.`,
		action: `Put a reachable address into the controller's {advertised.listeners} and its entry in {controller.quorum.voters}.
			Restart the controller, then any brokers that still try the old address. If the address is correct, check DNS and firewalls
			on the broker's machine.`,
	},
	{
		code: "BROKER_CUT_OFF", severity: health.Warning,
		meaning: `A broker is fenced or silent, but has kept asking a standby controller for metadata for 15 seconds. It is running, and
			cannot reach the active controller, for example because the link between two sites is down. The check clears when the
			broker is back, or 45 seconds after its last attempt.`,
		action: `Repair the network, or the address that the active controller advertises. Meanwhile, {yakt quorum transfer ID} makes a
			controller active that the broker does reach. First make sure that the other brokers reach it too, or they are fenced instead.`,
	},
	{
		code: "BROKER_LOGIN_FAILED", severity: health.Warning,
		meaning: `A broker keeps failing to authenticate with a controller, because of its password, certificate, SASL mechanism or
			security protocol. The check [may identify only the host](reference/status.md#whose-login-has-failed). It clears after a
			successful login, or 20 seconds after the last failure.`,
		action: `[Correct the broker's settings](operate/security.md#change-the-brokers-password) for the controller listener, and restart it.`,
	},
	{
		code: "BROKER_LOGIN_OUTDATED", severity: health.Note, except: exception{health.Warning, "if the user was deleted"},
		meaning: `Since a broker connected, its SCRAM password was reset, its user was deleted, or its certificate expired or lost
			its CA. If it cannot authenticate again, the next controller failover fences it.`,
		action: `Give the broker the current credential, and restart it. If you set the same password again, or the broker has
			reloaded its key store, nothing is wrong; the controller cannot see that until the broker reconnects.`,
	},
	{
		code: "METADATA_LOST", severity: health.Failure,
		meaning: `The controllers have been restored, or have started on older volumes. A broker has newer metadata, or may have, because
			it is down or has no metadata log. [Some or all brokers](recover/disasters.md#a-brokers-metadata-log-is-ahead) get no metadata
			meanwhile. The check lists what each broker has shown, also if it has exited since.`,
		action: `If a broker is ahead, [restore the metadata](recover/disasters.md#restore-the-metadata) from its log. Start the brokers that
			are down, with their directories as they are. As a last resort, [accept the loss](recover/disasters.md#accept-the-loss).`,
	},
	{
		code: "BROKER_KNOWS_LOST_RECORDS", severity: health.Failure,
		meaning: `A broker's metadata log is ahead of the quorum's, for example after a restore from a backup or a start on empty
			volumes. The broker keeps serving clients, but receives no more metadata.

			The check includes unregistered brokers seen by any controller. A broker with another cluster id counts only while no real
			broker is registered; otherwise it appears under {BROKER_REFUSED}.`,
		action: `**Do not restart the broker yet**: it may hold the only copy of that metadata. Other checks withhold remedies that
			would restart it. [Decide whether to keep the metadata](recover/disasters.md#a-brokers-metadata-log-is-ahead).
			Once you have accepted the loss, [reset the broker](recover/disasters.md#reset-the-brokers).`,
	},
	{
		code: "NEXT_BROKER_FAILURE", severity: health.Warning, except: exception{health.Note, "if only the replication factor is too low"},
		meaning: `If one of the listed brokers fails, partitions go offline or fall below {min.insync.replicas}.`,
		action: `Do not stop these brokers, and bring back the missing replicas. Give each topic more replicas than its
			{min.insync.replicas}, for example with [{yakt replicas TOPIC 3 --yes}](operate/balancing.md#change-the-replication-factor).`,
	},
	{
		code: "EARLY_FENCING_OFF", severity: health.Note,
		meaning: `A crashed broker would be fenced only when its session expires, because {yakt.early.fencing.enable} is false or the
			active controller cannot reach any of the broker's listeners.`,
		action: `For a [faster failover](reference/failures.md#what-early-fencing-needs), enable the setting, and let the controllers
			connect to one of the broker's {advertised.listeners}.`,
	},
	{
		code: "ELR_OFF", severity: health.Note,
		meaning: `[Eligible leader replicas](reference/configuration.md#eligible-leader-replicas) (ELR) are disabled, so
			[the guarantee](../README.md#the-guarantee) does not apply. If the last in-sync replica loses acknowledged messages, its election
			[does not wait](reference/failures.md#how-long-an-election-waits) for a replica that left the ISR long before.`,
		action: `Once all brokers support ELR, store the {min.insync.replicas} that they use, and then
			[enable the feature](reference/configuration.md#eligible-leader-replicas). The remedy has the commands.`,
	},
	{
		code: "TOPICS_OUTSIDE_GUARANTEE", severity: health.Note,
		meaning: `The listed topics lack a [condition of the guarantee](reference/failures.md#conditions-of-the-guarantee), so the loss
			of one replica's data can lose acknowledged messages. That is often true of migrated topics. The check lists
			only the topics whose configs you may describe. A shadow counts the topics that would be outside after a migration.`,
		action: `Ignore the note for topics whose messages you can afford to lose. Otherwise follow the remedy, and check again until
			the note clears. It begins with ELR, then adds replicas, and then raises {min.insync.replicas}.

			It prints a command that raises the minimum only while each affected partition has three replicas in sync, and all
			unfenced brokers are healthy. A topic with two replicas and a minimum of 2 is covered too, but rejects writes with
			{acks=all} whenever one of its brokers restarts.

			If an ACL keeps the controllers from reading a topic's logs, the remedy grants them Read on a pattern that has ACLs already.
			An ACL for all topics would lock out the users who rely on {allow.everyone.if.no.acl.found}.`,
	},
	{
		code: "BROKER_LOGS_UNCHECKED", severity: health.Warning,
		except: exception{health.Note, "if no partition could come to wait"},
		meaning: `A voter cannot read the logs of a broker, or lacks the permission for those of a topic. If all replicas of a partition crash,
			[unclean recovery](reference/failures.md#unclean-recovery) needs those logs, and the partition stays offline until the
			controller can read them or you elect a leader.
			Each controller [tests its own access](reference/failures.md#how-the-controllers-test-their-access) while the broker runs.

			A partition with one replica or with unclean elections does not wait. Neither does any partition if
			{yakt.unclean.recovery.enable} is false. Such an election may skip the most complete replica.`,
		action: `[Connect the controllers to the brokers](operate/security.md#connect-the-controllers-to-the-brokers). Restart a controller
			after you correct its file. The check clears in about a minute, but stays while the brokers are down.

			Or set {yakt.unclean.recovery.enable=false} on each controller, and restart them one at a time. They then elect as
			Apache's controller does, and all topics are outside the guarantee.`,
	},
	{
		code: "NO_BROKERS", severity: health.Note,
		meaning: `No broker has registered, as in a new cluster.`,
		action: `Format a broker with the cluster id from {yakt status}, and list the controllers in its
			{controller.quorum.bootstrap.servers}.`,
	},
}

// clientCodes is the part of codeTable about problems of clients in a cluster whose brokers are healthy.
var clientCodes = []codeEntry{
	{
		code: "INTERNAL_TOPIC_REFUSED", severity: health.Failure,
		meaning: `The controller keeps refusing to create an internal topic, such as {__consumer_offsets} or {__transaction_state}, so
			clients wait for a coordinator indefinitely. Usually fewer than three brokers are running and [uncordoned](#brokers_cordoned).
			The check clears when the topic exists, or a minute after the last refusal.`,
		action: `Start more brokers, or lower the broker config that the remedy lists, such as {offsets.topic.replication.factor}, and
			restart the brokers. For other causes, such as a missing permission, follow the error message.`,
	},
	{
		code: "INTERNAL_TOPIC_EXPANDED", severity: health.Warning,
		meaning: `Partitions were added to {__consumer_offsets}, {__transaction_state} or {__share_group_state}. A broker maps
			groups and transactional ids to partitions by the number that it read at its start, so after a restart it no longer finds
			most committed offsets and open transactions. The check relies on the [history](operate/audit-log.md). It clears once all brokers
			have restarted and the addition is a day old.`,
		action: `Partitions cannot be removed. Stop the consumers and transactional producers, and save the offsets of each group
			with {kafka-consumer-groups.sh --reset-offsets --all-topics --to-current --dry-run --export}. Restart all brokers, and
			load the offsets with {--reset-offsets --from-file FILE --execute}.`,
	},
	{
		code: "INTERNAL_TOPIC_MISCONFIGURED", severity: health.Warning,
		meaning: `An internal topic lacks a config that keeps its records, so brokers can delete committed offsets or other state.
			The loss shows when a coordinator next moves or restarts. A common cause is a tool that uses the old AlterConfigs
			request, which drops every config that it does not repeat.

			| topic | needs |
			| --- | --- |
			| {__consumer_offsets}, {__transaction_state} | {cleanup.policy=compact}, without {delete} |
			| {__share_group_state} | {retention.ms=-1}, and no compaction |
			| {__remote_log_metadata} | its own {retention.ms}, above that of each tiered topic; no {retention.bytes} beside such topics; no {remote.storage.enable} |

			For a retention that a topic inherits from the brokers' files, the check assumes Kafka's default.`,
		action: `Run the command in the remedy. {yakt events --topic TOPIC} shows who changed the configs, and which others were dropped.
			Before you restart a broker, save the offsets of idle groups as for {INTERNAL_TOPIC_EXPANDED}, and load them again afterwards.`,
	},
	{
		code: "INTERNAL_TOPIC_DELETED", severity: health.Warning,
		meaning: `An internal topic was deleted within the last 12 hours. Brokers create it again, but without its records: the
			committed offsets, the state of transactions or share groups, or the list of segments in tiered storage. The check relies
			on the [history](operate/audit-log.md).`,
		action: `The records cannot be restored. Running consumers commit their offsets again as they consume. Before you start a stopped
			one, set its offsets with {kafka-consumer-groups.sh --reset-offsets}; otherwise {auto.offset.reset} decides. Restart
			transactional producers, and look for hanging transactions with {kafka-transactions.sh find-hanging}.
			{yakt events --topic TOPIC} shows who deleted the topic, and [protection](operate/policies.md#protect-topics-from-deletion) prevents a repeat.`,
	},
	{
		code: "TOPIC_NEEDS_BROKERS", severity: health.Note,
		meaning: `Clients keep requesting a topic with more replicas than there are available brokers. Producers that rely on
			auto-creation time out. The note clears when the topic exists, or a minute after the last refusal.`,
		action: `Start more brokers, or lower {default.replication.factor}. The broker's value takes precedence over the active
			controller's.`,
	},
	{
		code: "AUTO_TOPICS_UNREPLICATED", severity: health.Note,
		meaning: `Before Kafka 4.3, a broker creates automatic topics with its own {default.replication.factor}, which is 1 unless you set
			it. Such topics are outside [the guarantee](../README.md#the-guarantee). A broker whose configs the controller cannot read is
			listed too.`,
		action: `Set {default.replication.factor=3} or {auto.create.topics.enable=false} in the brokers' static config, and restart them
			one at a time. Existing topics keep their replicas.`,
	},
	{
		code: "BROKERS_MIXED", severity: health.Warning,
		meaning: `The cluster has both real brokers and dummies from [{--dummy-brokers}](start/test-cluster.md) or {POST /register_broker}. An
			unfenced dummy counts as healthy, but accepts no writes and stores no messages. Dummies registered over HTTP even get
			replicas of new topics.`,
		action: `Run {yakt unregister ID} for each dummy. If a partition has only dummies in sync, the command fails. Delete
			that topic, unless you need its other partitions, and retry.`,
	},
	{
		code: "LISTENERS_DIFFER", severity: health.Note,
		meaning: `A broker is missing a listener that other brokers have, or uses another security protocol for it. Clients of that
			listener cannot use the partitions that the broker leads. This is normal while you roll out a new listener.`,
		action: `Correct {listeners}, {advertised.listeners} and {listener.security.protocol.map}, and restart the broker.`,
	},
	{
		code: "BROKER_ADDRESS_LOCAL", severity: health.Note,
		meaning: `A broker advertises a loopback or wildcard address on a listener where other brokers have real addresses. Remote
			clients and followers connect to themselves instead.`,
		action: `Correct its {advertised.listeners}, and restart it.`,
	},
	{
		code: "BROKER_ADDRESS_REUSED", severity: health.Note,
		meaning: `A broker with a new {node.id} runs at the address of a fenced broker, for example after a machine was rebuilt. It
			does not inherit the replicas.`,
		action: `[Decommission the old id](operate/balancing.md#decommission-a-broker) to move them.`,
	},
	{
		code: "BROKERS_CORDONED", severity: health.Note,
		meaning: `All of a broker's log directories are in {cordoned.log.dirs}, so it gets no new replicas. A topic that needs more
			brokers than remain cannot be created. If all running brokers are cordoned, the first line of the status says so.`,
		action: `Remove the key from the static config and restart the broker, or delete the dynamic config with {yakt brokers alter ID --delete KEY}.`,
	},
	{
		code: "FEATURES_BEHIND", severity: health.Note,
		meaning: `A feature is below the default level for this {metadata.version}, although all brokers support that level. This
			happens when an upgrade raises only {metadata.version}. For example, consumers with {group.protocol=consumer} are rejected
			without {group.version}.`,
		action: `Unless that is intended, run the command in the remedy.`,
	},
	{
		code: "LOGINS_FAILING", severity: health.Note,
		meaning: `Logins or TLS handshakes from a host keep failing at a controller, but [no broker](#broker_login_failed) appears to
			be affected. HTTP logins are not covered. The note clears 20 seconds after the last failure.`,
		action: `Correct or stop the client, or block its host.`,
	},
}
