package codes

import "yakt/httpapi/health"

// settingCodes is the part of codeTable about settings, ACLs and quotas.
var settingCodes = []codeEntry{
	{
		code: "AUTHORIZER_MISSING", severity: health.Warning,
		meaning: `Brokers have an authorizer, but a controller has none. Brokers do not check the requests that they forward, so
			while that controller is active, any user can create and delete topics, and change configs, quotas and users.

			The active controller [reads each broker's configs](operate/security.md#connect-the-controllers-to-the-brokers). If it cannot,
			a denied request or a stored ACL counts as evidence of an authorizer.`,
		action: `[Turn on authorization](reference/access-control.md#authorization) on every controller. First add the principals of all
			brokers and controllers to {super.users}, because a broker that is denied shuts down. YAKt cannot load a plug-in: if the
			brokers use one, grant the forwarded requests with Kafka's ACLs.`,
	},
	{
		code: "MIN_ISR_NOT_APPLIED", severity: health.Warning,
		meaning: `A broker applies a lower {min.insync.replicas} than the cluster stores. As leader, it can acknowledge {acks=all}
			writes with too few replicas, so one failed disk can lose them. Topics with their own value are not affected.

			The active controller reads a broker's configs at its start and then once a minute. Brokers get ten seconds to apply a
			changed value.`,
		action: `Set the stored value in the broker's properties file, and restart it. This warning does not make {can-stop} refuse
			that restart.`,
	},
	{
		code: "BROKER_CONFIGS_NOT_APPLIED", severity: health.Warning,
		meaning: `A broker reports another value for a dynamic config than the cluster stores for it, or for all brokers. A limit or a
			retention that you have set is then not in effect there. {yakt brokers describe ID} shows the values that it applies.

			Brokers get ten seconds to apply a change. The check needs DescribeConfigs at the brokers, and skips passwords, the configs of
			plug-ins, and values with variables.`,
		action: `Look in the broker's log for a config that is rejected. Correct it, or remove it with {yakt brokers alter ID --delete KEY}.
			For a default of all brokers, use {--all} instead of the id. If the log has none, restart the broker.`,
	},
	{
		code: "BROKER_CONFIGS_UNCHECKED", severity: health.Note,
		meaning: `The cluster stores a {min.insync.replicas} above 1, but the active controller cannot read a broker's configs to
			verify it. This does not affect {can-stop}.`,
		action: `[Connect the controllers to the brokers](operate/security.md#connect-the-controllers-to-the-brokers), with DescribeConfigs
			on the cluster. The controller retries at least every five minutes.`,
	},
	{
		code: "MIN_ISR_PENDING", severity: health.Note,
		meaning: `The static configs of all brokers set a lower {min.insync.replicas} than the
			[automatic one](reference/configuration.md#defaults-of-a-new-cluster). The controller does not store it while a partition is
			offline or below its minimum, because the change clears the eligible leader replicas.`,
		action: `Bring the missing replicas back, or drain their brokers. If writes cannot wait,
			[set the value yourself](reference/configuration.md#change-mininsyncreplicas).`,
	},
	{
		code: "REPLICAS_PENDING", severity: health.Note,
		meaning: `The listed topics named no replication factor, and got fewer than three replicas because brokers were missing. They
			[get the others automatically](reference/configuration.md#topics-grow-to-three-replicas), but cannot now. Each has its reason.`,
		action: `Remove the cause, or ignore the note in a cluster that is meant to stay small. To keep a topic at its present N replicas,
			run {yakt replicas TOPIC N --yes}. With {default.replication.factor} on the controllers, new topics do not grow.`,
	},
	{
		code: "SETTINGS_DIFFER", severity: health.Note,
		meaning: `The controllers have different values for a setting, so a failover can change behavior, for example enable unclean
			elections. The check covers elections, sessions, topic and group defaults, authorization, delegation tokens and the first
			listener's authentication, among others. It skips controllers that are down or too old to report their settings.`,
		action: `Use the same value everywhere, and restart the changed controllers. {yakt config} shows where a value comes from.`,
	},
	{
		code: "SETTING_OVERRIDDEN", severity: health.Note,
		meaning: `A setting has no effect because the cluster stores another value. This includes a higher {min.insync.replicas} in a
			broker's static config, if the controller [can query the broker](operate/security.md#connect-the-controllers-to-the-brokers).`,
		action: `Correct or remove the setting, or change the stored value. A stored value applies to all brokers at once: a shorter
			retention deletes records, and a higher {min.insync.replicas} stops {acks=all} producers on topics with too few in-sync
			replicas.

			| setting | overridden by | change it with |
			| --- | --- | --- |
			| {min.insync.replicas} | the cluster-wide default, which a new cluster with ELR stores at its first start | {yakt brokers alter} |
			| other topic and group defaults, connection limits | a dynamic config | {yakt brokers alter} |
			| {--metadata-version}, {--feature} | the cluster's feature levels | {yakt features set} |
			| {--add-scram} for a user that does not exist | the cluster's users | {yakt users create} |
			| the ids in {controller.quorum.voters} | the quorum's voters | [{yakt quorum}](operate/quorum.md) |`,
	},
	{
		code: "SETTING_ON_BROKERS", severity: health.Note,
		meaning: `A broker's properties file sets a key that counts on the controllers, and the active controller has another value. With
			{delete.topic.enable=false} only on the brokers, for example, topics can still be deleted. The check covers that key,
			{unclean.leader.election.enable}, {auto.leader.rebalance.enable} and its interval, {broker.session.timeout.ms},
			{metadata.max.idle.interval.ms}, the windows of the mutation quota, and the lifetimes of delegation tokens. It also covers
			{num.partitions} and {default.replication.factor}, which a broker uses only for the topics that it creates automatically.`,
		action: `If the brokers' value is the intended one, set it on all controllers, and restart them one at a time. Otherwise remove it
			from the brokers' files; the note clears at their next start.`,
	},
	{
		code: "BROKERS_WITHOUT_ACL", severity: health.Note,
		meaning: `Brokers are authorized only by {allow.everyone.if.no.acl.found=true}. The first ACL on the cluster resource, even
			{IdempotentWrite} for an application, would halt every broker without its own permission.`,
		action: `Add the brokers' principals to {super.users} on all controllers and brokers. Alternatively, list all brokers and
			administrators in the first cluster ACL:

			    yakt acls create --cluster --operation all --allow-principal User:broker --allow-principal User:admin --yes`,
	},
	{
		code: "BROKER_AUTHORIZER_MISSING", severity: health.Note,
		meaning: `The active controller has an authorizer, but a broker reports none. That broker lets any user produce and consume,
			whatever the ACLs say. The controller still checks the requests that the broker forwards, such as DeleteTopics.

			The check names the brokers only to a caller with DescribeConfigs on the cluster.`,
		action: `[Turn on authorization](reference/access-control.md#authorization) on each broker, with the settings of the controllers, and
			restart one at a time. First create the ACLs that the applications need, and add the brokers' principals to {super.users}.`,
	},
	{
		code: "LEGACY_CONFIGS", severity: health.Note, except: exception{health.Warning, "if a registered broker cannot start because of one"},
		meaning: `Some topics or brokers have configs from Kafka 3.9 that newer brokers reject or ignore. Brokers of Kafka 4.1 and
			later exit at startup while any topic has a {segment.bytes} below 1 MiB. The check clears once {metadata.version} is 4.1 or later.`,
		action: `Raise or delete each small {segment.bytes}, as in {yakt topics alter TOPIC --delete segment.bytes}, before you
			[upgrade the brokers](migrate/kafka-3.9.md#upgrade-the-brokers). If a broker has already exited, do the same and start it again.`,
	},
	{
		code: "RULES_WITHOUT_EFFECT", severity: health.Note,
		meaning: `Some stored ACLs, quotas or dynamic broker configs never apply, whichever tool created them. Kafka accepts them
			silently, so a DENY may protect nothing. Quotas and configs are listed only for callers with DescribeConfigs on the cluster.

			The check explains how to correct each mistake. Examples are a false wildcard ({orders-*}), a misspelled principal ({user:alice}),
			an operation that the resource does not have, a quota for {User:alice} instead of {alice}, and a topic config that is set on a broker.
			An ACL's host must be {*}, a CIDR range, or an IP address in Java's format: {0:0:0:0:0:0:0:1}, not {::1}.

			Unknown configs and principal types pass, because a plug-in may use them. The check does not verify that a user, topic
			or listener exists.`,
		action: `Create the corrected rule first, with Kafka's tools or the [HTTP API](reference/http.md#acls), and then delete the old
			one. With {allow.everyone.if.no.acl.found=true}, deleting a resource's last ACL opens it to everyone. The corrected rule applies
			immediately; for example, a shorter retention deletes records. If a group or user really has such a name, ignore the note.`,
	},
}
