package health

// This file has the remedies, which tell an operator what to do about a check. A check only collects actions and the
// nodes that they are for. Both the steps for scripts and the text for people are made from those, so the two agree.

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"yakt/controller/image"
	"yakt/records/collections"
)

// Action is something that an operator does. Its value is stable, because scripts rely on it.
type Action string

// The actions. The table sentences says what each of them means.
const (
	CopyLogs         Action = "copy-logs"
	InterruptStart   Action = "interrupt-start"
	RuleOutLoss      Action = "rule-out-loss"
	SaveMetadata     Action = "save-metadata"
	RestoreQuorum    Action = "restore-quorum"
	RecoverQuorum    Action = "recover-quorum"
	KeepBrokers      Action = "keep-brokers"
	ReplaceDirectory Action = "replace-directory"
	ListMembers      Action = "list-members"
	RestoreMetadata  Action = "restore-metadata"
	ReturnMetadata   Action = "return-metadata"
	AcceptLoss       Action = "accept-loss"
	ResetMetadata    Action = "reset-metadata"
	Rejoin           Action = "rejoin"
	SetAside         Action = "set-aside"
	Readmit          Action = "readmit"
	CompareLogs      Action = "compare-logs"
	AdmitAddress     Action = "admit-address"
	ListAddresses    Action = "list-addresses"
	SpreadReplicas   Action = "spread-replicas"
	SetRack          Action = "set-rack"
	StopCopy         Action = "stop-copy"
	RepairCalls      Action = "repair-calls"
	RepairDNS        Action = "repair-dns"
	FixCredential    Action = "fix-credential"
	CheckDisk        Action = "check-disk"
	CheckConnections Action = "check-connections"
	ResumeQueries    Action = "resume-queries"
	FixTask          Action = "fix-task"
	FixBroker        Action = "fix-broker"
	RestartBroker    Action = "restart-broker"
	FixLogin         Action = "fix-login"
	FixLoginAtHost   Action = "fix-login-at-host"
	AllowTopic       Action = "allow-topic"
	MatchCredentials Action = "match-credentials"
	FixAdvertised    Action = "fix-advertised"
	ForgetAddress    Action = "forget-address"
	FitReplicas      Action = "fit-replicas"
	SetDefaultFactor Action = "set-default-factor"
	AlignSettings    Action = "align-settings"
	StoreSetting     Action = "store-setting"
	MoveSetting      Action = "move-setting"
	AuthorizeBrokers Action = "authorize-brokers"
	SetAuthorizer    Action = "set-authorizer"
	ProtectBrokers   Action = "protect-brokers"
	ReplaceRules     Action = "replace-rules"
	ReplaceConfigs   Action = "replace-configs"
	AlignListeners   Action = "align-listeners"
	RemoveBroker     Action = "remove-broker"
	Unregister       Action = "unregister"
	RemoveDummies    Action = "remove-dummies"
	Uncordon         Action = "uncordon"
	UpgradeFeatures  Action = "upgrade-features"
	CopyReplicas     Action = "copy-replicas"
	ReturnDisk       Action = "return-disk"
	Start            Action = "start"
	Reconnect        Action = "reconnect"
	AskReadiness     Action = "ask-readiness"
	RemoveCopy       Action = "remove-copy"
	RepairDisk       Action = "repair-disk"
	FreeDisk         Action = "free-disk"
	RenewCertificate Action = "renew-certificate"
	FixAddress       Action = "fix-address"
	OpenListener     Action = "open-listener"
	CheckLeader      Action = "check-leader"
	Reassign         Action = "reassign"
	RepeatTarget     Action = "repeat-target"
	RaiseThrottle    Action = "raise-throttle"
	StopFewer        Action = "stop-fewer"
	Wait             Action = "wait"
	ElectUnclean     Action = "elect-unclean"
	AskLeader        Action = "ask-leader"
	Upgrade          Action = "upgrade"
	ReportPanic      Action = "report-panic"
	StopOld          Action = "stop-old-controller"
	AddControllers   Action = "add-controllers"
	AddBroker        Action = "add-broker"
	AddReplicas      Action = "add-replicas"
	AwaitReplicas    Action = "await-replicas"
	LowerMinISR      Action = "lower-min-isr"
	SetMinISR        Action = "set-min-isr"
	ApplyMinISR      Action = "apply-min-isr"
	ApplyConfigs     Action = "apply-configs"
	RaiseRate        Action = "raise-rate"
	Unblock          Action = "unblock-goals"
	PauseGoals       Action = "pause-goals"
	ResumeGoals      Action = "resume-goals"
	FollowGoals      Action = "follow-goals"
	EndGoals         Action = "end-goals"
	Rebalance        Action = "rebalance"
	MakeRoom         Action = "make-room"
	AllowSizes       Action = "allow-sizes"
	EnableRecovery   Action = "enable-recovery"
	EnableFencing    Action = "enable-early-fencing"
	EnableMonitoring Action = "enable-monitoring"
	HoldPolicies     Action = "hold-policies"
	SaveOffsets      Action = "save-offsets"
	StopBroker       Action = "stop-broker"
	RestartLeader    Action = "restart-leader"
	Demote           Action = "demote"
	RestoreState     Action = "restore-state"
	RestoreConfigs   Action = "restore-configs"
	RemoveThrottle   Action = "remove-throttle"
	ReplicateTopics  Action = "replicate-topics"
	RestoreMinISR    Action = "restore-min-isr"
	RaiseMinISR      Action = "raise-min-isr"
	DisableUnclean   Action = "disable-unclean-elections"
	GrantRead        Action = "grant-read"
	RemoveDenial     Action = "remove-denial"
	RemoveWaitLimit  Action = "remove-wait-limit"
)

// sentences has the text of each action, in the order in which an operator should do them. NODES stands for the
// nodes of a step, and ID in a command for their ids; see remedy_placeholders.go. An action that is missing here appears in no remedy.
var sentences = []struct {
	action Action
	text   string
}{
	// The cautions come first. After another step, they would be too late for an operator who works from the top.
	{CopyLogs, "After an unclean election or a disk replacement, acknowledged records may exist only on NODES. " +
		"Copy the log directories there before any start or repair: a returning broker deletes the records that the new leader lacks."},
	{InterruptStart, "Unless you have that copy, stop NODES now, before the start finishes."},
	{RuleOutLoss, "The event history does not show what has happened since NODES went down. Unless you can rule out an unclean " +
		"election, copy the log directories there before any start: a returning broker deletes the records that the new leader lacks."},
	{CopyReplicas, "Before you start or restart any broker, copy the offline partitions' directories on NODES to a safe place: " +
		"if an empty replica is elected, the other replicas delete their records."},

	{SaveMetadata, "Do not stop NODES: the only copy of the metadata may be in memory. Save it with `yakt backup FILE`, " +
		`and then see "A controller has lost files" in docs/recover/disasters.md.`},
	{RestoreQuorum, "Stop all controllers, back up each data directory, and run `yakt quorum recover DIR` on the " +
		`one that you trust, first as a preview and then with --yes; see "Resolve a split brain" in docs/recover/disasters.md.`},
	{RecoverQuorum, "Leave the brokers running, and do not delete any directory. " +
		"If the controllers' original volumes exist, start the controllers on them; nothing is lost that way. " +
		"Otherwise stop all controllers, and run `yakt quorum recover DIR` on the newest data directory, first as a preview " +
		`and then with --yes. Start the controllers as that command says; see "Recover from quorum loss" in docs/recover/disasters.md.`},
	{KeepBrokers, "Leave the brokers running, because one of them may have the only copy of some metadata. " +
		"Check again once the controllers' metadata is restored."},
	{RestoreMetadata, "Leave the brokers running. On NODES, save the metadata log with `yakt backup FILE --dir DIR`, " +
		"where DIR has the folder __cluster_metadata-0. " + restoreCommands},
	{ReturnMetadata, "If you have moved the folder __cluster_metadata-0 of NODES away, stop the broker, put the folder back, " +
		"and start the broker again. If that log is newer, `yakt restore SOURCE -d DIR` previews a restore from it."},
	{AcceptLoss, "Preview what the newer metadata has with `yakt accept-loss SOURCE`, and repeat the command with --yes."},
	{ResetMetadata, `Do not restart NODES yet; see "A broker's metadata log is ahead" in docs/recover/disasters.md.`},
	{Rejoin, "Keep the cluster that your brokers use. Stop the controllers of the other clusters, " +
		"move their data directories elsewhere, and start them with empty directories and with --peers listing the controllers to " +
		"join. Keep the old directories: they may have the only copy of some changes."},
	{ReplaceDirectory, "A controller on an older data directory rejoins within a minute if the active controller can verify its " +
		"log. Otherwise start NODES on the original volume, or stop the node, move its data directory elsewhere, " +
		"and start it with an empty directory and with --peers listing the other controllers. Never delete the old directory: " +
		"if topics are missing, it may have the only copy; see docs/recover/disasters.md."},
	{ListMembers, "Make the configuration change that the check CONTROLLER_OUTDATED shows for NODES, " +
		"and restart only the changed controllers, with the same data."},
	{SetAside, "If there is an active controller to join, stop NODES, move the data directory elsewhere, " +
		"and start the node with an empty directory and with --peers listing the other controllers. " +
		"Never delete the old directory: it may have the only copy of some changes. " +
		"To keep this node's metadata instead of the quorum's, see docs/recover/disasters.md."},
	{Readmit, "If the data directory of NODES is the original and not a clone, " +
		"end the quarantine with `yakt quorum readmit ID/HOST:PORT`. " +
		"If the node runs on a cloned disk, stop it."},
	{CompareLogs, "Do not stop any controller. Run `yakt backup FILE`, and bring back the controllers that are down " +
		"so that a majority can determine which metadata log is valid. " +
		"If all are running and still disagree, see LOGS_DIFFER in docs/health.md."},
	{ListAddresses, "In a cloned cluster, or if all controllers have moved, list only the new addresses in each controller's " +
		"configuration, and restart NODES."},
	{AdmitAddress, "If the node has moved, make the configuration change shown in this check, and restart NODES."},
	{StopCopy, "Stop the clone, or isolate it from these controllers. If it should replace the controller with the same id, " +
		"move its data directory elsewhere, and start it with an empty one and with --peers listing the other controllers."},
	{RepairDNS, "Fix the host name, or DNS resolution on NODES, before you restart a controller."},
	{FixCredential, "Correct the credential of NODES. A controller's certificate must be valid for both server and client " +
		"authentication."},
	{MatchCredentials, "Compare sasl.jaas.config, the key stores and the trust stores of NODES and of the other controllers, " +
		"and correct the side that is wrong. A new password needs a restart."},
	{RepairCalls, "Check credentials, DNS and firewalls between NODES and the other controllers, in both directions. " +
		"Do not stop another controller until this is fixed."},
	{StopBroker, "Stop NODES with SIGTERM, so that its clients move to the other replicas. Kill it if its port is still open after " +
		"30 seconds. That keeps all acks=all messages, but can lose recent acks=1 messages. The process may not exit while its " +
		"disk hangs. It must not restart before the repair, even though `yakt status` will ask for its start."},
	{RestartLeader, "Restart NODES, even though `yakt can-stop` objects, and kill the process if it does not stop. " +
		"Eligible replicas then take over with all acks=all messages; acks=1 messages that they lack are lost. " +
		"Partitions that need this broker are unavailable until it is back. " +
		"If their topics allow unclean elections, turn that off before the restart, or they can lose acks=all messages too."},
	{Demote, "Move leadership off NODES with `yakt demote ID --yes`. " +
		"That keeps all acks=all messages, but can lose recent acks=1 messages."},
	{CheckDisk, "Check the disk and the load of NODES."},
	{CheckConnections, "Compare the connections of NODES with max.connections, and raise that limit or close idle clients. " +
		"If connected clients get no answers either, a disk probably hangs; see BROKER_UNRESPONSIVE in docs/health.md."},
	{ResumeQueries, "Check the disks of NODES. If all work, run `yakt brokers resume-queries ID`. " +
		"If one hangs, ask `yakt can-stop ID`, and stop the broker until the repair."},
	{FixLogin, "Give NODES a password or certificate that all controllers accept, and restart the process. " +
		"If its user was deleted by mistake, create that again with the same password instead; " +
		`see "Change the brokers' password" in docs/operate/security.md.`},
	{FixLoginAtHost, "Correct the password, certificate or security protocol of the process at that address, or stop it."},
	{FixBroker, "Fix the reported cause on NODES, or stop the process."},
	{RestartBroker, "Restart NODES, because only a new process can register. If you have unregistered a broker for good, stop it instead."},
	{AllowTopic, "Fix the reported cause. The brokers then create the topic automatically."},
	{SaveOffsets, "Export the offsets of all consumer groups before you restart a broker; " +
		"see INTERNAL_TOPIC_EXPANDED in docs/health.md."},
	{RestoreConfigs, "Restore the configs before you restart a broker, because the brokers' memory may have the only copy of the state."},
	{RestoreState, "Tell the owners of the affected applications: a consumer without a committed offset skips or repeats messages. " +
		"See INTERNAL_TOPIC_DELETED in docs/health.md."},
	{FixAdvertised, "Give NODES an address that all brokers can reach, in advertised.listeners and in its entry of " +
		"controller.quorum.voters, or with --advertise, and restart it."},
	{ForgetAddress, "Then restart NODES if the problem remains, because a broker can keep using the old address."},
	{FitReplicas, "Start more brokers, or lower the replication factor. An auto-created topic uses default.replication.factor " +
		"from the broker's static config, or else from the active controller."},
	{SetDefaultFactor, "In the properties file of NODES, set default.replication.factor=3, or 2 if there are only two brokers, " +
		"or else set auto.create.topics.enable=false. Then restart one broker at a time."},
	{SetAuthorizer, "On NODES, set authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer, and list the " +
		"principals of all brokers, controllers and administrators in super.users; a broker that is denied shuts down. " +
		"Then restart one controller at a time."},
	{ProtectBrokers, "Give each broker the authorizer.class.name, super.users and allow.everyone.if.no.acl.found of the controllers, " +
		"and restart one at a time. First create the ACLs that the applications need, and add the brokers' principals to super.users."},
	{AlignSettings, "Unless a rolling change is under way, give all controllers the same values, and restart the changed " +
		"controllers one at a time. `yakt config` shows where a value comes from."},
	{StoreSetting, "If the value stored in the cluster is right, correct or remove the setting in the properties file or on the command line. " +
		"Otherwise change the stored value; see SETTING_OVERRIDDEN in docs/health.md. " +
		"A higher min.insync.replicas stops acks=all writes to partitions with too few in-sync replicas."},
	{MoveSetting, "If the brokers' value is the intended one, set it in the properties file of each controller, and restart those " +
		"one at a time. Otherwise remove it from the brokers' files."},
	{AuthorizeBrokers, "Add the principal of NODES to super.users of all controllers and brokers. Alternatively, " +
		"when you add the first cluster ACLs, grant All to every broker and administrator in the same command."},
	{ReplaceRules, "Create each listed ACL, quota or config again as suggested, which takes effect at once, " +
		"and then delete the original; see RULES_WITHOUT_EFFECT in docs/health.md."},
	{ReplaceConfigs, "Change or delete each config before you upgrade the brokers, as in `yakt topics alter TOPIC --delete KEY`; " +
		"see docs/migrate/kafka-3.9.md."},
	{AlignListeners, "Unless the difference is intended, correct listeners, advertised.listeners and " +
		"listener.security.protocol.map of NODES, and restart each changed broker."},
	{RemoveBroker, "If NODES will not return, decommission the old id: run `yakt drain ID --yes --wait` and then " +
		"`yakt unregister ID`. The drain needs enough other brokers for all replicas. " +
		"If the broker will return, change advertised.listeners before its next start."},
	{Unregister, "A drain has emptied NODES. Once the process has stopped, finish the removal with `yakt unregister ID`."},
	{RemoveDummies, "Remove NODES with `yakt unregister ID`. If a partition's ISR has only dummy brokers, " +
		"no real broker can catch up, so the command fails and names the topic. Delete that topic, " +
		"unless you need its other partitions."},
	{Uncordon, "If the cordon is no longer needed, remove cordoned.log.dirs from the static and dynamic configs of NODES. " +
		"A static config change needs a restart."},
	{UpgradeFeatures, "Unless a feature is off on purpose, raise its level."},
	{RemoveCopy, "Stop NODES, move each listed folder out of its log directory, and only then start the process again. " +
		"You can delete the folder once all replicas of its partition are in sync."},
	{ReturnDisk, "If the old disk of NODES still exists, restart the broker with it and check again: " +
		"that disk may have all records. Restart it even though `yakt can-stop` lists the partitions that are already offline. " +
		"Accept an unclean election only if the disk is gone or did not help."},
	{Start, "Start NODES with the same data, or repair the network if the process is running."},
	{Reconnect, "Check the process and the log of NODES, and the network path to the controllers."},
	{AskReadiness, "Wait for NODES to start; /readyz shows what is still missing."},
	{RepairDisk, "Repair or replace the failed disk of NODES. Format a new disk with " +
		"`kafka-storage.sh format --ignore-formatted " + clusterIDFlag + " --config FILE`. Then restart the process."},
	{FreeDisk, "Free some disk space on NODES, but never delete files in the data directory."},
	{FixTask, "Fix the reported error on NODES. The task is retried automatically; see TASK_FAILING in docs/health.md."},
	{MakeRoom, "Free disk space on NODES: grow the disk, shorten the retention of large topics, or move replicas away. " +
		"Preview the moves with `yakt rebalance`, or set the policy relieve.above."},
	{AllowSizes, `Fix the reported cause for each broker; ` +
		`see "Connect the controllers to the brokers" in docs/operate/security.md.`},
	{EnableRecovery, "Unless it is off on purpose, remove yakt.unclean.recovery.enable=false from the controllers' settings, " +
		"and restart them one at a time."},
	{EnableFencing, "Unless it is off on purpose, remove yakt.early.fencing.enable=false from the controllers' settings, and " +
		"restart them one at a time."},
	{EnableMonitoring, "Unless it is off on purpose, remove yakt.broker.monitoring.enable=false from the controllers' settings, and " +
		"restart them one at a time."},
	{HoldPolicies, "If the broker is down for planned work, pause the automatic repair for a maintenance window with " +
		"`yakt policy hold 2h`."},
	{RenewCertificate, "Replace the certificate of NODES. A changed key store file is reloaded automatically. " +
		"Restart the node if the certificate comes from anywhere else, such as a Secret with tls.crt and tls.key."},
	{FixAddress, "Give each node its own address: correct advertised.listeners of NODES, and restart each changed broker."},
	{OpenListener, "Let the controllers reach one of the advertised.listeners of NODES."},
	{RemoveThrottle, "Unless it is intended, remove the replication throttle that slows down NODES; " +
		"a reassignment has probably left it behind."},
	{CheckLeader, "Check that followers can fetch from NODES: look at the listener, its certificate and the firewall."},
	{Reassign, "Move the replicas of the unregistered NODES with `yakt drain ID --yes`. " +
		"If too few brokers are left for all replicas, add a broker first."},
	{RepeatTarget, "Request the target again for each reassignment that cannot end by itself."},
	{RaiseThrottle, "Raise the replication throttle of NODES."},
	{StopFewer, "Stop fewer nodes at a time."},
	{Wait, "Wait for NODES to catch up."},
	{ElectUnclean, "Run `yakt elect --unclean` to see which records an unclean election would lose, and add --yes to " +
		"accept the loss."},
	{AskLeader, "Send the request to NODES, which is the active controller."},
	{Upgrade, "Finish the upgrade of NODES, or grant the controllers' principal Describe on the cluster."},
	{StopOld, "Stop the Apache Kafka controller, and run `yakt server --config FILE --take-over` on its host. " +
		"If the host is no longer needed, run `yakt migrate seal DIR` instead, so that the old controller cannot start again."},
	{ReportPanic, `Find "request panicked" in the log of NODES, stop the client shown there from repeating the ` +
		"request, and report the stack trace as a bug."},
	{AddControllers, "Add controllers until the quorum has three or five voters."},
	{AddBroker, "Start a broker with this cluster's id and the controllers in controller.quorum.bootstrap.servers."},
	{AddReplicas, "Give each topic more replicas than its min.insync.replicas, with `yakt replicas TOPIC N --yes`."},
	{AwaitReplicas, "Where replicas are being added, wait until they are in sync. " +
		"If the controller has lowered min.insync.replicas for that move, it then restores the value by itself."},
	{LowerMinISR, "The cluster has too few brokers to give some topics more replicas than their min.insync.replicas. " +
		"Unless you add brokers, lower that config to below the replication factor."},
	{SetMinISR, "Make the value N that the brokers already use (by default 1) the dynamic cluster default: " +
		"`yakt brokers alter --all --set min.insync.replicas=N --yes`."},
	{ApplyMinISR, "In the properties file of NODES, set min.insync.replicas to the dynamic cluster default, " +
		"and restart one broker at a time."},
	{ApplyConfigs, "Look in the log of NODES for a config that is rejected, and correct it, or remove it with " +
		"`yakt brokers alter ID --delete KEY`. If there is none, restart one broker at a time."},
	{ReplicateTopics, "Give each topic at least three replicas, and more than its min.insync.replicas."},
	{RestoreMinISR, "The lower min.insync.replicas keeps writes going during the move. Once the new replicas are in sync, " +
		"raise it again, but keep it below the replication factor."},
	{RaiseMinISR, "Raise min.insync.replicas to 2, but only for topics whose partitions all have three replicas in sync. " +
		"With two, the restart of one broker would stop writes with acks=all."},
	{DisableUnclean, "Unless availability matters more than the messages, disable unclean leader elections."},
	{GrantRead, "Allow the controllers to read these topics, or add their principal to super.users on the brokers."},
	{RemoveDenial, "Delete the ACL that denies the controllers Read or Describe, or add their principal to super.users on the brokers."},
	{RemoveWaitLimit, "Unless it is set on purpose, remove yakt.unclean.recovery.startup.timeout.ms from the controllers' settings, " +
		"and restart them one at a time."},
	{SpreadReplicas, "Unless it is intended, move a replica of each such partition to another rack."},
	{SetRack, "Set broker.rack on NODES, and restart each changed broker."},
	{RaiseRate, "Raise the balancer's rate with `yakt goals --rate RATE`."},
	{Unblock, "Fix the cause, and the balancer resumes automatically. " +
		"To cancel the work instead, repeat the command that started it with --undo, such as `yakt drain ID --undo`."},
	{PauseGoals, "Run `yakt goals --pause`, let the running moves finish, and check again."},
	{ResumeGoals, "Check the goals with `yakt goals`, and resume or undo them."},
	{FollowGoals, "To follow the progress, run `yakt goals --wait`."},
	{EndGoals, "To use the broker again, run `yakt drain ID --undo` if it is drained, or `yakt demote ID --undo` if it is demoted. " +
		"To remove a drained broker, stop it and run `yakt unregister ID`."},
	{Rebalance, "Run `yakt rebalance` to see which replicas a rebalance would move."},
}

// The kinds of nodes, as Step.Kind and Object.Kind name them.
const (
	kindController = "controller"
	kindBroker     = "broker"
	// noNode is the kind of a step that concerns no particular node.
	noNode = ""
)

// noAction is what a node that serves needs.
const noAction Action = ""

// task is an action for one node. If its kind is noNode, its id is zero.
type task struct {
	action Action
	kind   string
	id     int32
}

// remedy collects what has to be done. Its zero value has nothing to do.
type remedy struct {
	// tasks is a set, so a node that many partitions need is named once.
	tasks map[task]bool
	// lastAsked has the latest action that addBrokerStep has got for each broker. A scan repeats it for many partitions.
	lastAsked *brokerTable[Action]
	// caution is a first sentence, for something to consider before any step.
	caution string
	// hint is a last sentence, for the case that the steps are impossible or do not help.
	hint string
	// ownSentences replaces the usual sentences of some actions.
	ownSentences map[Action]string
	// prerequisites has what the cluster lacks for some commands, whether or not this remedy prints them.
	prerequisites []prerequisite
	// commands has the commands of some actions, one for each topic. They replace the command with placeholders in the
	// action's sentence, or follow a sentence without one.
	commands map[Action][]string
	// obstacles says for some actions why a command is missing. The first reason stands for all.
	obstacles map[Action]string
	// clusterID completes the commands that need it. It may be empty.
	clusterID string
	// lastTopic is the topic for which addStepsToSpareReplica has run last, and numTopics counts those topics.
	lastTopic *image.Topic
	numTopics int
}

// newRemedy returns a remedy of one action, for some nodes of a kind or for noNode.
func newRemedy(action Action, kind string, ids ...int32) remedy {
	var r remedy
	r.add(action, kind, ids...)
	return r
}

// add adds an action, for some nodes of a kind or for noNode. It ignores noAction.
func (r *remedy) add(action Action, kind string, ids ...int32) {
	if action == noAction {
		return
	}
	if r.tasks == nil {
		r.tasks = map[task]bool{}
	}

	if kind == noNode {
		r.tasks[task{action: action}] = true
	}
	for _, id := range ids {
		r.tasks[task{action: action, kind: kind, id: id}] = true
	}
}

// maxCommands limits the commands that a remedy prints for one action.
const maxCommands = 4

// addCommand adds the command that carries out an action for one topic.
func (r *remedy) addCommand(action Action, command string) {
	if r.commands == nil {
		r.commands = map[Action][]string{}
	}
	// One more than the limit is kept, which shows that there are others.
	if len(r.commands[action]) <= maxCommands && !slices.Contains(r.commands[action], command) {
		r.commands[action] = append(r.commands[action], command)
	}
}

// addObstacle says why an action lacks a command, in words that follow "There is no command".
func (r *remedy) addObstacle(action Action, format string, args ...any) {
	if r.obstacles[action] == "" {
		collections.Put(&r.obstacles, action, " There is no command "+fmt.Sprintf(format, args...)+".")
	}
}

// withHint returns the remedy with a hint, which replaces any earlier one.
func (r remedy) withHint(hint string) remedy {
	r.hint = hint
	return r
}

// has reports whether any task of the remedy meets a condition.
func (r remedy) has(condition func(task) bool) bool {
	for t := range r.tasks {
		if condition(t) {
			return true
		}
	}
	return false
}

// stepsAndText returns the steps of the remedy in the order in which to do them. The text has the caution,
// a sentence for each step, and then the hint.
func (r remedy) stepsAndText() (steps []Step, text string) {
	actions := map[Action]bool{}
	for t := range r.tasks {
		actions[t.action] = true
	}

	steps = []Step{}
	var parts []string
	if r.caution != "" {
		parts = append(parts, r.caution)
	}
	for _, sentence := range sentences {
		if !actions[sentence.action] {
			continue
		}
		words := withCommands(cmp.Or(r.ownSentences[sentence.action], sentence.text), r.commands[sentence.action])
		words = withClusterID(words, r.clusterID)
		for _, kind := range []string{kindController, kindBroker, noNode} {
			step, needed := r.step(sentence.action, kind)
			if !needed {
				continue
			}
			steps = append(steps, step)
			parts = append(parts, fillIn(words, step)+r.obstacles[sentence.action])
		}
	}

	if r.hint != "" {
		parts = append(parts, r.hint)
	}
	return steps, strings.Join(r.withPrerequisites(parts), " ")
}

// step joins all tasks with one action and one kind of node. It returns false if the remedy has none.
func (r remedy) step(action Action, kind string) (Step, bool) {
	step := Step{Action: action, Kind: kind, IDs: []int32{}}
	if kind == noNode {
		return step, r.tasks[task{action: action}]
	}

	for t := range r.tasks {
		if t.action == action && t.kind == kind {
			step.IDs = append(step.IDs, t.id)
		}
	}
	slices.Sort(step.IDs)
	return step, len(step.IDs) > 0
}
