package health

// This file has the remedies, which tell an operator what to do about a check. A check only collects actions and the
// nodes that they are for. Both the steps for scripts and the text for people are made from those, so the two agree.

import (
	"cmp"
	"slices"
	"strings"
)

// Action is something that an operator does. Its value is stable, because scripts rely on it.
type Action string

// The actions. The table sentences says what each of them means.
const (
	SaveMetadata     Action = "save-metadata"
	RestoreQuorum    Action = "restore-quorum"
	RecoverQuorum    Action = "recover-quorum"
	KeepBrokers      Action = "keep-brokers"
	ReplaceDirectory Action = "replace-directory"
	ListMembers      Action = "list-members"
	ResetMetadata    Action = "reset-metadata"
	Rejoin           Action = "rejoin"
	SetAside         Action = "set-aside"
	Readmit          Action = "readmit"
	CompareLogs      Action = "compare-logs"
	AdmitAddress     Action = "admit-address"
	ListAddresses    Action = "list-addresses"
	SetRack          Action = "set-rack"
	StopCopy         Action = "stop-copy"
	RepairCalls      Action = "repair-calls"
	RepairDNS        Action = "repair-dns"
	FixCredential    Action = "fix-credential"
	CheckDisk        Action = "check-disk"
	FixBroker        Action = "fix-broker"
	FixLogin         Action = "fix-login"
	FixLoginAtHost   Action = "fix-login-at-host"
	AllowTopic       Action = "allow-topic"
	MatchCredentials Action = "match-credentials"
	FixAdvertised    Action = "fix-advertised"
	ForgetAddress    Action = "forget-address"
	FitReplicas      Action = "fit-replicas"
	AlignSettings    Action = "align-settings"
	StoreSetting     Action = "store-setting"
	AuthorizeBrokers Action = "authorize-brokers"
	ReplaceRules     Action = "replace-rules"
	AlignListeners   Action = "align-listeners"
	RemoveBroker     Action = "remove-broker"
	RemoveDummies    Action = "remove-dummies"
	Uncordon         Action = "uncordon"
	UpgradeFeatures  Action = "upgrade-features"
	ReturnDisk       Action = "return-disk"
	Start            Action = "start"
	Reconnect        Action = "reconnect"
	AskReadiness     Action = "ask-readiness"
	RepairDisk       Action = "repair-disk"
	FreeDisk         Action = "free-disk"
	RenewCertificate Action = "renew-certificate"
	FixAddress       Action = "fix-address"
	OpenListener     Action = "open-listener"
	CheckLeader      Action = "check-leader"
	Reassign         Action = "reassign"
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
	SetMinISR        Action = "set-min-isr"
	ApplyMinISR      Action = "apply-min-isr"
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
	HoldPolicies     Action = "hold-policies"
)

// sentences has the text of each action, in the order in which an operator should do them. NODES stands for the
// nodes of a step. An action that is missing here appears in no remedy.
var sentences = []struct {
	action Action
	text   string
}{
	{SaveMetadata, "Do not stop NODES, whose memory may have the last copy of the metadata. Save it with `yakt backup`, " +
		`and then see "A controller has lost files" in docs/recovery.md.`},
	{RestoreQuorum, "Stop all controllers, keep a copy of each data directory, and run `yakt quorum recover` on the " +
		`one that you trust; see "After volumes have gone back in time" in docs/recovery.md.`},
	{RecoverQuorum, "Leave the brokers running, and delete no directory. If the voters' own volumes exist, start them on " +
		"those, which loses nothing. Otherwise stop all controllers, run `yakt quorum recover` on the newest data " +
		`directory, and start them again; see "Restore a quorum" in docs/recovery.md.`},
	{KeepBrokers, "Leave the brokers running until the controllers have all metadata again, and then ask again: " +
		"a broker may have the last copy."},
	{ResetMetadata, `Do not restart NODES yet; see "Brokers that know lost metadata" in docs/recovery.md.`},
	{Rejoin, "Keep the cluster that your brokers use. Stop the controllers of the other ones, set their data " +
		"directories aside, and start them with empty directories and -e. " +
		"Keep the old ones: they may have the only copy of some changes."},
	{ReplaceDirectory, "An old directory rejoins within a minute if the leader can verify its log. If it does not, " +
		"start NODES on the voter's own volume, or stop the node, move its data directory elsewhere, and start it with " +
		"an empty one and -e. Never delete the old directory: if the cluster lacks topics, it may have the last copy; " +
		"see docs/recovery.md."},
	{ListMembers, "Make the changes that CONTROLLER_OUTDATED names in the settings of NODES, and restart only what you " +
		"change, with the same data."},
	{SetAside, "If there is an active controller to join, stop NODES, set the data directory aside, and start the node with an empty one and -e. " +
		"Never delete that directory: it may be the only one with some changes. " +
		"To keep those instead of the quorum's, see docs/recovery.md."},
	{Readmit, "If the data directory of NODES is the member's own and no copy, upgrade the node if it runs an older " +
		"release, and run `yakt quorum readmit ID/HOST:PORT` with its id and address. Stop a node that runs on a copy."},
	{CompareLogs, "Stop no controller, and bring back those that are down, so that a majority can decide. " +
		"Meanwhile run `yakt backup`. If all run and still differ, see LOGS_DIFFER in docs/health.md."},
	{ListAddresses, "In a copy of a cluster, or if all have moved, list only the new addresses in the settings " +
		"of each controller, and restart NODES."},
	{AdmitAddress, "If the node has moved, admit its address with the change of settings that this check names, " +
		"and restart NODES."},
	{StopCopy, "Stop a node that runs on a copy of a directory, or keep it away from these controllers. " +
		"If it is to replace the member, set that directory aside, and start it with an empty one."},
	{RepairDNS, "Repair the name, or the DNS of NODES, before you restart a controller."},
	{FixCredential, "Correct the credential of NODES. " +
		"A controller's certificate must be valid for servers and for clients."},
	{MatchCredentials, "Let NODES and the controller that has answered accept each other: compare sasl.jaas.config, or the " +
		"key stores and trust stores, and correct the side that is wrong. A new password needs a restart."},
	{RepairCalls, "Let NODES and the other controllers connect to each other in both directions: " +
		"check credentials, DNS and firewalls. Stop no other controller until then."},
	{CheckDisk, "Check the disk and the load of NODES."},
	{FixLogin, "Give NODES a password or certificate that all controllers accept, and restart the process; " +
		`see "Change the brokers' password" in docs/security.md.`},
	{FixLoginAtHost, "Correct the password, certificate or security protocol of the process at that address, or stop it."},
	{FixBroker, "Correct what the reason names for NODES, or stop the process."},
	{AllowTopic, "Remove the cause that the reason names. The brokers then create the topic by themselves."},
	{FixAdvertised, "Give NODES an address that all brokers reach, in advertised.listeners and in its entry of " +
		"controller.quorum.voters, or with --advertise, and restart it."},
	{ForgetAddress, "Then restart NODES, if the old address is still being tried."},
	{FitReplicas, "Start more brokers, or ask for fewer replicas. A topic that is created automatically gets " +
		"default.replication.factor from the broker's file, or else from the active controller's."},
	{AlignSettings, "Unless a rolling change is under way, give all controllers the same values, and restart those that " +
		"you change, one at a time. `yakt config` shows where a value comes from."},
	{StoreSetting, "If the stored value is right, correct or remove the setting. Otherwise change what the cluster stores; " +
		"see SETTING_OVERRIDDEN in docs/health.md."},
	{AuthorizeBrokers, "Add the principal of NODES to super.users of all controllers and brokers. Or let the first " +
		"command for the cluster resource allow all brokers and administrators the operation All."},
	{ReplaceRules, "Create each rule in its corrected form, which takes effect at once, and then delete the old one; " +
		"see RULES_WITHOUT_EFFECT in docs/health.md."},
	{AlignListeners, "Unless the difference is intended, correct listeners, advertised.listeners and " +
		"listener.security.protocol.map of NODES, and restart what you change."},
	{RemoveBroker, "If NODES will not return, run `yakt drain ID` and then `yakt unregister ID`. " +
		"Otherwise change advertised.listeners before the next start."},
	{RemoveDummies, "Remove NODES with `yakt unregister ID`. That names each topic in which only dummies are in sync for a " +
		"partition; delete such a topic, unless you need its other partitions. No real broker can catch up with a dummy."},
	{Uncordon, "If the cordon is no longer needed, remove cordoned.log.dirs from the file and the dynamic configs of NODES. " +
		"A change of the file needs a restart."},
	{UpgradeFeatures, "Unless a feature is off on purpose, raise it with kafka-features.sh."},
	{ReturnDisk, "If the old disk of NODES still exists, restart the process with it and ask again: " +
		"that disk may have all records. The offline partitions are no reason against this restart, " +
		"although `yakt can-stop` lists them. Accept an unclean election only if the disk is gone, or has not helped."},
	{Start, "Start NODES with the same data, or repair the network if the process runs."},
	{Reconnect, "Check the process and the log of NODES, and the network path to the controllers."},
	{AskReadiness, "Wait for NODES to start; /readyz says what is missing."},
	{RepairDisk, "Repair or replace the failed disk of NODES, and restart the process."},
	{FreeDisk, "Free some disk space on NODES, but never delete files in the data directory."},
	{MakeRoom, "Make room on NODES: enlarge the disk, shorten the retention of large topics, or move replicas away, " +
		"as `yakt rebalance` and the policy relieve.above do."},
	{AllowSizes, `Let the controllers ask each broker at an address of its own; ` +
		`see "Connect the controllers to the brokers" in docs/security.md.`},
	{EnableRecovery, "Unless it is off on purpose, remove yakt.unclean.recovery.enable=false from the controllers' settings, " +
		"and restart them one at a time."},
	{HoldPolicies, "If the broker is only away for planned work, run `yakt policy hold 2h`."},
	{RenewCertificate, "Replace the certificate of NODES. A node loads a changed key store file by itself. " +
		"Restart it if the certificate comes from anywhere else, such as a Secret with tls.crt and tls.key."},
	{FixAddress, "Give each node its own address: correct advertised.listeners of NODES, and restart what you change."},
	{OpenListener, "Let the controllers reach one of the advertised.listeners of NODES."},
	{CheckLeader, "Check that followers can fetch from NODES: no follower is in sync with any partition led there."},
	{Reassign, "Move the replicas of NODES, which the cluster no longer has, with `yakt drain ID`."},
	{RaiseThrottle, "Raise the replication throttle of NODES."},
	{StopFewer, "Stop fewer nodes at a time."},
	{Wait, "Wait for NODES to catch up."},
	{ElectUnclean, "Run `yakt elect --unclean` to see which records an unclean election would lose, " +
		"and add --yes to accept that."},
	{AskLeader, "Ask NODES, the leader."},
	{Upgrade, "Finish the upgrade of NODES, or let the controllers describe the cluster."},
	{StopOld, "Stop the old controller. Then run `yakt server --config FILE --take-over` there, " +
		"or `yakt migrate seal DIR` if the host is no longer needed."},
	{ReportPanic, `Find "request panicked" in the log of NODES, stop the client that it names from repeating the ` +
		"request, and report the stack as a bug."},
	{AddControllers, "Add controllers, so that three or five vote."},
	{AddBroker, "Start a broker with this cluster's id and the controllers in controller.quorum.bootstrap.servers."},
	{AddReplicas, "Give each topic more replicas than its min.insync.replicas, with `yakt replicas TOPIC N`."},
	{SetMinISR, "Set min.insync.replicas for the cluster with " +
		"`kafka-configs.sh --entity-type brokers --entity-default`."},
	{ApplyMinISR, "Set min.insync.replicas to the stored value in the properties file of NODES, and restart one broker at a time."},
	{SetRack, "Set broker.rack in the settings of NODES, and restart what you change."},
	{RaiseRate, "Raise the balancer's rate with `yakt goals --rate`."},
	{Unblock, "Remove the cause, and the balancer continues by itself; or repeat your goal's command with --undo."},
	{PauseGoals, "Run `yakt goals --pause`, let the running moves end, and ask again."},
	{ResumeGoals, "Check the goals with `yakt goals`, and resume or undo them."},
	{FollowGoals, "To follow it, run `yakt goals --wait`."},
	{EndGoals, "To use the broker again, repeat the goal's command with --undo. " +
		"To remove a drained one, stop it and run `yakt unregister ID`."},
	{Rebalance, "Run `yakt rebalance` to see what evening out would move."},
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
	// hint is a last sentence, for the case that the steps are impossible or do not help.
	hint string
	// ownSentences replaces the usual sentences of some actions.
	ownSentences map[Action]string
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

// stepsAndText returns the steps of the remedy in the order in which to do them. The text has a sentence for each
// step, and then the hint.
func (r remedy) stepsAndText() (steps []Step, text string) {
	actions := map[Action]bool{}
	for t := range r.tasks {
		actions[t.action] = true
	}

	steps = []Step{}
	var parts []string
	for _, sentence := range sentences {
		if !actions[sentence.action] {
			continue
		}
		words := cmp.Or(r.ownSentences[sentence.action], sentence.text)
		for _, kind := range []string{kindController, kindBroker, noNode} {
			step, needed := r.step(sentence.action, kind)
			if !needed {
				continue
			}
			steps = append(steps, step)
			parts = append(parts, strings.Replace(words, "NODES", nameAll(kind, step.IDs), 1))
		}
	}

	if r.hint != "" {
		parts = append(parts, r.hint)
	}
	return steps, strings.Join(parts, " ")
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
