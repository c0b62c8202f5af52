package codes

import "yakt/httpapi/health"

// partitionCodes is the part of codeTable about the state of partitions.
var partitionCodes = []codeEntry{
	{
		code: "PARTITIONS_OFFLINE", severity: health.Failure,
		meaning: `Partitions have no leader, so clients cannot read or write them. The replicas with all acknowledged messages are
			down or starting, and electing another replica could lose messages. After a crash of all replicas,
			[unclean recovery](reference/failures.md#unclean-recovery) waits for them, by default with no time limit.`,
		action: `Start **all** brokers in the remedy, with their data, and see [Recover an offline partition](recover/offline-partitions.md).`,
	},
	{
		code: "RESTORE_AWAITS_LOGS", severity: health.Failure,
		meaning: `After a restore or a recovery of the quorum, the leaders and ISRs of these partitions may be out of date. They stay
			offline until the logs of all their replicas show which one has all acknowledged messages. No timer ends that.`,
		action: `Bring back all their brokers, and [give the controllers access](operate/security.md#connect-the-controllers-to-the-brokers) to them.
			For empty logs, or a broker that is lost, see [Partitions that wait after a restore](recover/disasters.md#partitions-that-wait-after-a-restore).`,
	},
	{
		code: "PARTITIONS_BELOW_MIN_ISR", severity: health.Failure,
		meaning: `Partitions have fewer in-sync replicas than {min.insync.replicas}. Producers with {acks=all} fail, and consumers see
			no new messages.`,
		action: `Bring back the listed brokers, and let them catch up. Lowering {min.insync.replicas} also restores writes, but with
			fewer replicas. That change clears the ELR of every partition that has a leader, and is rejected if it affects about 200,000
			or more offline partitions.`,
	},
	{
		code: "PARTITIONS_UNDER_REPLICATED", severity: health.Warning,
		meaning: `A replica is out of sync. The partition is available, but tolerates fewer failures.`,
		action: `| the replica's broker | what to do |
			| --- | --- |
			| is down | Start it. |
			| has just started | Wait for it to catch up. |
			| is slowed down by a replication throttle | Run the command in the remedy, which deletes the topic's lists of throttled replicas. During a reassignment of the topic, raise the rate instead. |
			| is running, but no follower of that leader is in sync | Check the *leader's* listener, certificate and firewall. |
			| has lost a log directory | See {BROKER_DISK_FAILED}. |
			| was unregistered | Run {yakt drain ID --yes}, or start a new broker with that id. |`,
	},
	{
		code: "REASSIGNMENT_STUCK", severity: health.Warning,
		meaning: `A reassignment is waiting for a broker or disk that is down, cannot end by itself, or has run for over an hour. A large partition may
			just be slow. The hour does not apply to the [balancer's](operate/balancing.md) moves while it knows the partition sizes.`,
		action: `Bring back the broker, raise the replication throttle, or run {yakt reassign cancel TOPIC PARTITION}. For the
			balancer's moves, use {yakt goals --rate RATE} or {--undo} instead; the balancer replaces a target broker that stays down.
			If it cannot end by itself, run the command in the remedy.`,
	},
	{
		code: "REASSIGNMENT_RUNNING", severity: health.Note,
		meaning: `Partitions are moving to other brokers.`,
		action:  `Wait until the new replicas are in sync.`,
	},
	{
		code: "RECORDS_MAY_BE_LOST", severity: health.Note,
		meaning: `Within the last 12 hours, an [unclean election](reference/failures.md#unclean-elections) chose a leader that may be
			missing acknowledged messages, or an eligible replica returned in a new log directory.
			The note stays longer while a broker that may still have those messages has not returned.
			If the note says that all logs were compared, only messages that no replica had kept are lost,
			with [a few exceptions](design/elections.md#unclean-recovery-elects-the-best-log).`,
		action: `The cluster cannot recover the messages, but a broker that has been down since the election may still have them.
			**Copy its log directories before you start it**, because it truncates its logs to the new leader's.
			The remedy names such brokers; see [Save the last copy](recover/offline-partitions.md#save-the-last-copy).
			Find the topics with {yakt events --type partitions.unclean}, and inform their owners.`,
	},
}

// balancerCodes is the part of codeTable about the balancer and the placement of replicas.
var balancerCodes = []codeEntry{
	{
		code: "GOALS_RUNNING", severity: health.Note,
		meaning: `The balancer is working.`,
		action:  `Follow its progress with {yakt goals --wait}.`,
	},
	{
		code: "GOALS_BLOCKED", severity: health.Warning,
		meaning: `The balancer cannot move some or all partitions, for example because of a full disk or a missing leader. Other
			partitions keep moving.`,
		action: `Fix the cause, and the balancer resumes automatically. To cancel your goal, repeat its command with {--undo}.`,
	},
	{
		code: "GOALS_SLOW", severity: health.Note,
		meaning: `A move is much slower than its throttle allows, or is waiting to remove the old replica. A move with no progress
			appears under {GOALS_BLOCKED}.`,
		action: `If the check lists throttles left by another tool, delete them with {yakt topics alter TOPIC --delete KEY}
			and {yakt brokers alter ID --delete KEY}.`,
	},
	{
		code: "GOALS_RATE_TOO_LOW", severity: health.Warning,
		meaning: `A new replica cannot catch up, because producers write faster than the replication throttle allows.`,
		action:  `Run {yakt goals --rate RATE} with the suggested rate, or wait for less traffic.`,
	},
	{
		code: "GOALS_PAUSED", severity: health.Note, except: exception{health.Warning, "after a restore, recovery or migration"},
		meaning: `The balancer is paused and starts no moves.`,
		action:  `Review the goals with {yakt goals}, then undo them or run {yakt goals --resume}.`,
	},
	{
		code: "GOALS_REACHED", severity: health.Note,
		meaning: `A drain or demotion is complete and still in effect: the broker is skipped for new partitions or in elections.`,
		action: `Stop and unregister the broker, or repeat the drain or demote command with {--undo}. A
			[policy's drain](reference/policy-rules.md#repairs) does not accept {--undo}, but ends automatically if the broker returns.`,
	},
	{
		code: "BROKERS_UNEVEN", severity: health.Note,
		meaning: `A broker, usually a new one, has at least 20% and ten replicas fewer than another in its rack. The check compares
			only counts, and is skipped while replicas are moving or a broker is not healthy.`,
		action: `Preview a rebalance with {yakt rebalance}.`,
	},
	{
		code: "LEADERS_AWAY", severity: health.Note,
		meaning: `A running broker does not lead all partitions whose preferred leader it is, usually after a restart. The check shows
			how many are left, and [what they wait for](reference/balancer.md#the-return-of-leaders). It leaves out the partitions
			whose preferred replica is on a failed disk; see {BROKER_DISK_FAILED}.`,
		action: `Wait, or run {yakt elect}.`,
	},
	{
		code: "LEADERS_OVERDUE", severity: health.Warning,
		meaning: `A broker is in the ISRs of partitions whose preferred leader it is, but their periodic election has been withheld for 15 minutes.
			For example, its replicas keep lagging, so that the election would lose {acks=1} messages, or a broker keeps pausing.`,
		action: `Remove the cause that the check names, and wait for the next periodic election or run {yakt elect}. To leave the leaders
			where they are, run {yakt demote ID --yes}.`,
	},
	{
		code: "PARTITIONS_IN_ONE_RACK", severity: health.Note,
		meaning: `All replicas of a replicated partition are in one of several racks, so it goes offline if that rack fails.`,
		action:  `Unless that is intended, [reassign](operate/administration.md#reassignments) a replica to another rack.`,
	},
	{
		code: "BROKER_WITHOUT_RACK", severity: health.Note,
		meaning: `Only some brokers have a rack. As with Apache's controller, the others count as one more rack, so they can get a
			replica of every new partition. {yakt rebalance} refuses to run.`,
		action: `Set their {broker.rack}, and restart them.`,
	},
}

// policyCodes is the part of codeTable about the brokers' disks and the policies.
var policyCodes = []codeEntry{
	{
		code: "BROKER_DISK_FILLING", severity: health.Warning,
		meaning: `A broker's disk has reached [the warning threshold](reference/policy-rules.md#disks), by default 85%.
			A full log directory fails, and a broker stops when it has none left.`,
		action: `Grow the disk, shorten the retention of large topics, or move replicas away with {yakt rebalance --yes} or the
			policy {relieve.above}. On a broker with several disks, see [A disk is full](operate/disks.md#a-disk-is-full).
			To accept the usage, raise the policy {warn.above}.`,
	},
	{
		code: "BROKER_DISKS_UNCHECKED", severity: health.Note,
		meaning: `The controller cannot get the disk usage of some brokers, so it cannot warn of full disks there, and no policy
			moves replicas.`,
		action: `[Connect the controllers to the brokers](operate/security.md#connect-the-controllers-to-the-brokers). If
			[the wrong broker responds](reference/access-control.md#who-answers-at-a-brokers-address), give each broker its own address in
			{advertised.listeners}, or select such a listener with {yakt.broker.client.listener.name}.`,
	},
	{
		code: "REPAIR_PENDING", severity: health.Note,
		meaning: `A broker is down, and the policy {repair.after} will drain it after [a countdown](reference/policy-rules.md#repairs).`,
		action:  `For planned work, open a maintenance window with {yakt policy hold 2h}.`,
	},
	{
		code: "RELIEF_PENDING", severity: health.Note,
		meaning: `A disk is above {relieve.above}, but pending deletions or moves should free enough space.`,
		action:  `No action is needed. Disk balancing waits [for a limited time](reference/policy-rules.md#temporary-delays).`,
	},
	{
		code: "POLICY_HELD_BACK", severity: health.Warning,
		meaning: `A broker is down or its disk is full, but the policy is blocked or has waited too long. Typical causes are a second
			broker that is down, too little free space, or a stuck move.`,
		action: `Fix the reported cause, and the policy resumes automatically.`,
	},
	{
		code: "SHUTDOWN_DELAYED", severity: health.Note,
		meaning: `A broker has asked to shut down, but its partitions would be left with too few in-sync replicas. The policy
			{max.shutdown.delay} [keeps it serving](reference/policy-rules.md#delayed-shutdowns) while other replicas catch up.`,
		action: `Wait, and do not kill the broker. {yakt policy set max.shutdown.delay=off} lets it stop now, but writes may then fail.`,
	},
	{
		code: "BROKER_DEMOTED", severity: health.Warning,
		meaning: `The policy {demote.after} has [taken leadership from a sick broker](reference/policy-rules.md#demotions).`,
		action: `Follow {BROKER_STALLED} if it is raised too. Repair the broker's disk or network. It leads again once it has been
			healthy for a while. If the repair takes longer, keep it demoted with {yakt demote ID --yes}.`,
	},
	{
		code: "DEMOTION_PENDING", severity: health.Warning,
		meaning: `A broker looks sick, and the policy {demote.after} will demote it unless it recovers.`,
		action:  `Check the broker's disks and its network. To prevent the demotion, open a maintenance window with {yakt policy hold 2h}.`,
	},
	{
		code: "DEMOTION_BLOCKED", severity: health.Note,
		meaning: `A broker looks sick, but the policy {demote.after} [does not act](reference/policy-rules.md#when-no-broker-is-demoted).`,
		action:  `Follow the remedies of the other checks, such as {BROKER_STALLED} or {LEADER_ISOLATED}.`,
	},
	{
		code: "POLICIES_PAUSED", severity: health.Note,
		meaning: `The policies start no moves, because of a maintenance window, {yakt goals --pause}, or a restore, recovery or migration.`,
		action:  `End a maintenance window early with {yakt policy hold off}. End a pause with {yakt goals --resume}.`,
	},
	{
		code: "POLICIES_UNKNOWN", severity: health.Warning,
		meaning: `A voter has not registered with a release that supports the stored policies. As the active controller, it would
			ignore the policies that it does not know, such as topic protection or {max.shutdown.delay}.`,
		action: `Upgrade the voter, or turn off those policies.`,
	},
}
