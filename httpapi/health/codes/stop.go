package codes

import "yakt/httpapi/health"

// stopCodes is the part of codeTable with the reasons against a stop.
var stopCodes = []codeEntry{
	{
		code: "STOP_LOSES_MAJORITY", severity: health.Failure,
		meaning: `Too few [healthy](reference/status.md#whether-a-node-serves) voters would remain. This also applies to stopping a
			broker, because a controlled shutdown needs a majority.`,
		action: `Bring back the other controllers first, or stop fewer at a time. A quorum of one or two voters cannot spare any.`,
	},
	{
		code: "STOP_TAKES_OFFLINE", severity: health.Failure,
		meaning: `Partitions would have no in-sync replica, or are already offline and need these brokers to recover.`,
		action: `Wait until the other replicas are in sync, or stop fewer brokers at a time. For a topic with one replica, add
			replicas or accept the downtime.`,
	},
	{
		code: "COPY_BLOCKS_RESTART", severity: health.Failure,
		meaning: `A broker that would stop has {BROKER_COPY_ABANDONED}, so it must not simply be restarted.`,
		action:  `If no other check objects, stop the broker, move the listed folder out of its log directory, and start the broker.`,
	},
	{
		code: "STOP_BELOW_MIN_ISR", severity: health.Failure,
		meaning: `Producers with {acks=all} would fail. This includes partitions that are already below {min.insync.replicas} and are
			waiting for this broker to catch up.`,
		action: `Wait for the missing replicas, or stop fewer brokers at a time. A topic needs more replicas than its
			{min.insync.replicas} before any of its brokers is safe to stop.`,
	},
	{
		code: "ISR_UNCERTAIN", severity: health.Warning,
		meaning: `The ISRs look sufficient but may be out of date: another unfenced broker is not known to be healthy, or the active
			controller cannot report the brokers' states.`,
		action: `Follow the remedy for the listed node, and retry. After a controller failover, wait a few seconds.`,
	},
	{
		code: "STOP_NEEDS_FAILOVER", severity: health.Warning,
		meaning: `The active controller would stop while an unfenced broker with replicas is not known to be healthy.
			That broker may miss the failover, or the elections after it.`,
		action: `Follow the remedy for the listed broker, and retry. After a controller failover, wait a few seconds.`,
	},
	{
		code: "STOP_NEEDS_FOLLOWER", severity: health.Warning,
		meaning: `After the stop, broker A would have to replicate from broker B. A is already out of sync in a partition that B leads,
			so it may be unable to reach B. If A replicates nothing from B today, YAKt cannot check that connection, even when it
			answers *yes*.`,
		action: `Wait for A to catch up. If it does not, check its connection to B.`,
	},
	{
		code: "STOP_NEEDS_MIN_ISR", severity: health.Warning,
		meaning: `Partitions would have no spare in-sync replica, and a remaining broker has {MIN_ISR_NOT_APPLIED}. After one more
			failure, that broker would wrongly accept {acks=all} writes. The check does not apply if you stop only such brokers.`,
		action: `Fix and restart the listed brokers first.`,
	},
	{
		code: "STOP_NEEDS_LOGIN", severity: health.Warning,
		meaning: `A broker with {BROKER_LOGIN_OUTDATED} or {BROKER_LOGIN_FAILED} would have to authenticate again. This applies to the
			brokers that you stop, and to all running brokers if you stop the active controller.`,
		action: `Correct the broker's credentials, and restart it before you stop a controller. The controllers cannot see the
			corrected files, so confirm the fix with {yakt can-stop ID --credentials-fixed}.
			That flag covers only brokers that you stop.`,
	},
	{
		code: "STOP_DURING_MOVE", severity: health.Warning,
		meaning: `The stop is safe now, but not after a running balancer move finishes, which could happen before you stop the broker.`,
		action:  `Run {yakt goals --pause}, let the running moves finish, and retry.`,
	},
	{
		code: "MIN_ISR_UNKNOWN", severity: health.Warning,
		meaning: `The answer depends on {min.insync.replicas}, but neither the topic nor the cluster sets it, and a broker has not
			reported its static config. This happens only without ELR, because enabling ELR stores a value.

			A shadow's {status} shows this code as a warning while such a partition is under-replicated, because producers with
			{acks=all} may already be failing.`,
		action: `After a failover or a broker's start, wait a few seconds. Otherwise
			[store the value that the brokers already use for the whole cluster](reference/configuration.md#change-mininsyncreplicas).`,
	},
}
