package codes

import "yakt/httpapi/health"

// controllerCodes is the part of codeTable about the controllers and their quorum.
var controllerCodes = []codeEntry{
	{
		code: "NO_QUORUM", severity: health.Failure,
		meaning: `Quorum loss: there is no active controller, usually because a majority of the voters is down. Brokers keep
			serving their partitions, but topics, leaders and ISRs cannot change, and no broker can start. The same holds while the
			active controller needs a voter that is still receiving a snapshot.`,
		action: `Leave the brokers running. Start the listed controllers **with their data directories**, or repair their network.
			If a majority is reachable, an election takes seconds; if it takes longer, read the controllers' logs.

			Voters with an empty or different data directory do not count, because only an active controller can admit them. Mount
			their original volumes. Use [Recovery](recover/disasters.md) only if most directories are damaged, lost or quarantined.

			A shorter {controller.quorum.voters} does not shrink the quorum. Start the stopped voters again, and
			[remove them one at a time](operate/quorum.md#remove-a-controller).`,
	},
	{
		code: "CONTROLLER_NOT_ADMITTED", severity: health.Warning, except: exception{health.Failure, "on that controller itself"},
		meaning: `A controller runs at a new address that the quorum has not accepted. It knows only the old addresses of its peers,
			so if it is a clone, the rest of its status describes the original cluster.`,
		action: `In a [cloned cluster](operate/quorum.md#clone-a-cluster), or if all controllers have moved, configure only the
			new addresses and restart the controllers. If only one has moved, see {CONTROLLER_MOVED}.`,
	},
	{
		code: "CONTROLLER_FILES_LOST", severity: health.Failure,
		meaning: `A data file of a running controller was deleted, emptied or replaced. Within a minute, the controller stops
			leading, voting and answering Kafka clients. It fails {/readyz} but passes {/livez}.`,
		action: `**Do not stop it while there is no active controller**: its memory may hold the only copy of the metadata. See
			[A controller has lost files](recover/disasters.md#a-controller-has-lost-files).`,
	},
	{
		code: "CONTROLLER_SET_ASIDE", severity: health.Failure,
		meaning: `A controller has quarantined itself. It runs, but does not lead, vote or answer clients, even after a restart.`,
		action: `**Keep its data directory until you know which log is right**, because the majority may be the damaged side.
			{/readyz} and the log give the reason:

			| reason | what to do |
			| --- | --- |
			| Its committed log has diverged from the majority's, or the active controller is missing changes that it committed. | [Choose a side](recover/disasters.md#resolve-a-split-brain). |
			| A backup was restored on several controllers, and another one runs the cluster. | Choose a side in the same way. |
			| It is a clone: the majority reaches another process with the same ids at its address. | Stop it, and [clone with other addresses](operate/quorum.md#clone-a-cluster). If it is the real voter, [readmit it](operate/quorum.md#readmit-a-voter). |`,
	},
	{
		code: "LOGS_DIFFER", severity: health.Failure,
		meaning: `Split brain: the committed logs of two controllers have diverged, and neither has a majority. Both keep running
			and may give different answers. A standby that differs from the active controller fails {/readyz}.`,
		action: `Run {yakt backup FILE}, and start the controllers that are down so that a majority can decide. If all are running and
			still disagree, stop them, copy each directory, and [recover the quorum](recover/disasters.md#recover-from-quorum-loss) from the one you trust.`,
	},
	{
		code: "OTHER_CLUSTER", severity: health.Failure,
		meaning: `A controller in this node's configuration has a different cluster id. For example, each node was first started
			without the voter list and formed its own cluster. A controller whose cluster has no brokers also fails {/readyz}.`,
		action: `If the address is a mistake, correct it. Otherwise keep the cluster whose id is in the brokers' {meta.properties}.
			Stop the other controllers, move their data directories away, and start them with empty directories and {-e}.`,
	},
	{
		code: "CONTROLLER_DOWN", severity: health.Warning,
		meaning: `A voter did not respond within three seconds, or is still starting. The cluster still has a majority.`,
		action: `Start it with its data, or repair the network. If it is running, {curl HOST:PORT/readyz} shows what it is waiting
			for. If authentication fails, compare {sasl.jaas.config}, key stores and trust stores with those of the reporting controller.

			If its disk or machine is lost, [replace it](operate/quorum.md#replace-a-disk-or-a-machine), or remove it with {yakt quorum remove ID}.`,
	},
	{
		code: "CONTROLLER_STUCK", severity: health.Warning, except: exception{health.Failure, "for the active controller"},
		meaning: `A disk write or a queued change has been blocked for five seconds, or all changes have failed for ten.
			The controller fails {/readyz}. If its disk hangs and a majority is healthy,
			[a standby takes over](reference/failures.md#when-the-active-controller-is-lost).`,
		action: `Check its disk and load. If the active controller does not resume, run {yakt quorum transfer}.`,
	},
	{
		code: "CONTROLLER_CUT_OFF", severity: health.Warning,
		meaning: `A controller cannot open a connection to another one. Existing connections may still work, but the next election
			may fail. A controller that is cut off from a majority, in either direction, fails {/readyz} and gives up leadership if it can.

			The alert {KafkaControllerCutOff} also fires for a removed controller that is still running. Stop that controller.`,
		action: `Check credentials, DNS, firewalls and the MTU, and do not stop another controller meanwhile. After a pod gets a new
			IP address, the warning lasts until DNS has caught up.`,
	},
	{
		code: "CONTROLLER_OTHER_DIRECTORY", severity: health.Warning,
		meaning: `A controller runs on a different data directory than the quorum has recorded. An earlier directory
			[may rejoin automatically](operate/quorum.md#return-to-an-older-volume). If it has not after a minute, the active controller's log says why.`,
		action: `Start the controller on its original volume, or stop it, move the directory away and
			[start with an empty one](operate/quorum.md#replace-a-disk-or-a-machine). **Never delete the directory.** If topics are missing,
			you may need it to [recover the quorum](recover/disasters.md#recover-from-quorum-loss).`,
	},
	{
		code: "CONTROLLER_OUTDATED", severity: health.Warning,
		meaning: `A controller's log is too old to contain the current members and their addresses, so the controller rejects them.`,
		action:  `Add the members to its configuration as the check describes, and restart only this controller, with the same data.`,
	},
	{
		code: "CONTROLLER_MOVED", severity: health.Warning,
		meaning: `A voter is missing at its old address, and a controller with its ids runs at a new one. The quorum cannot tell a
			move from a clone.`,
		action: `[Confirm the new address](operate/quorum.md#move-a-controller), or stop the clone.`,
	},
	{
		code: "CONTROLLER_COPY", severity: health.Note,
		meaning: `The quorum rejected a clone of a voter, because the voter is still running or the clone is missing acknowledged
			changes. The clone does no harm.`,
		action: `Stop or isolate the clone. To replace the voter with it, move its directory away and
			[start it with an empty one](operate/quorum.md#replace-a-disk-or-a-machine).`,
	},
	{
		code: "CREDENTIAL_REFUSED", severity: health.Warning, except: exception{health.Note, "while all other voters accept the credential"},
		meaning: `A controller connects to its peers with a credential that its own configuration rejects, such as a server-only
			certificate or an unlisted password.`,
		action: `Correct the key store or {sasl.jaas.config}. Do not restart more controllers with this configuration, because none
			of them could be elected.`,
	},
	{
		code: "CERTIFICATE_NOT_LOADED", severity: health.Warning,
		meaning: `A controller rejected a changed key store or trust store, and keeps its previous certificates. A restart would
			load the changed files, so {can-stop} also answers unknown for that controller.`,
		action: `Correct the files, unless the reported reason asks for a restart.`,
	},
	{
		code: "NAME_UNRESOLVED", severity: health.Warning,
		meaning: `A controller cannot resolve a peer's host name. It uses the last working IP address until it restarts. An
			unreachable peer is reported as {CONTROLLER_DOWN} instead, because stopped containers lose their names.`,
		action: `Fix the name or DNS before you restart a controller.`,
	},
	{
		code: "CONTROLLER_BEHIND", severity: health.Warning,
		meaning: `A voter has had metadata lag for over five seconds, does not know yet that it votes, or has just been elected and
			is not active yet. This is normal briefly after a restart.`,
		action: `If the lag in {yakt quorum status} does not shrink, check its disk and its connection to the active controller.`,
	},
	{
		code: "CONTROLLER_JOINING", severity: health.Warning,
		meaning: `A new member, or one with a new directory, is replicating the log.`,
		action:  `Wait until it becomes a voter, or cancel with {yakt quorum remove ID}.`,
	},
	{
		code: "CONTROLLER_UNCHECKED", severity: health.Warning,
		meaning: `A working voter does not report its disk and certificate status, so other checks may miss problems.`,
		action: `If it runs an older YAKt, [finish the upgrade](operate/upgrade.md). If it denies the request, grant the controllers'
			principal Describe on the cluster.`,
	},
	{
		code: "NEXT_CONTROLLER_FAILURE", severity: health.Warning, except: exception{health.Note, "if only one controller is configured"},
		meaning: `One more controller failure would cause {NO_QUORUM}.`,
		action:  `Do not stop any controller. Bring back the missing ones, or add controllers until there are three or five voters.`,
	},
	{
		code: "STALE_ANSWER", severity: health.Warning,
		meaning: `The command could not reach the active controller. The responding node is behind or was removed from the quorum,
			so the result may be out of date. A [shadow](migrate/shadow.md) reports why it is behind.`,
		action: `Retry with the active controller's address in {--server}.`,
	},
	{
		code: "QUORUM_UNKNOWN", severity: health.Warning,
		meaning: `A [shadow](migrate/shadow.md#what-a-shadow-cannot-see) cannot reach an active controller. Either the controllers are down, or
			the shadow is cut off or rejected. The rest of the result describes the last metadata that the shadow received.`,
		action: `Check the quorum from another host with {kafka-metadata-quorum.sh describe --status}. If it is healthy, check the
			shadow's network and credentials.`,
	},
	{
		code: "CONTROLLER_UNKNOWN", severity: health.Warning,
		meaning: `A shadow cannot tell whether a controller is healthy. For example, the controller fetches the metadata log, but does
			not answer the shadow. This also lasts for a few seconds after a controller has stopped.`,
		action: `Check that the shadow can connect to the controller's advertised address.`,
	},
	{
		code: "SHADOW_UNCHECKED", severity: health.Note,
		meaning: `The result comes from a shadow, which [cannot check everything](migrate/shadow.md#what-a-shadow-cannot-see).`,
		action:  `Keep your existing monitoring.`,
	},
	{
		code: "DISK_FULL", severity: health.Failure,
		meaning: `Disk full: a controller has less than 64 MiB free, and gives up leadership if it can. While active, it rejects users' changes
			except topic deletions. Below 4 MiB it rejects all changes, including the fencing of dead brokers. If all controllers are
			that full, leadership keeps moving and a dead broker may show as unknown.`,
		action: `Free space or [grow the volume](reference/deployment.md#sizing); the controller resumes automatically.
			**Never delete its log or snapshots.**`,
	},
	{
		code: "DISK_LOW", severity: health.Warning,
		meaning: `A controller has less than 1 GiB free.`,
		action:  `Free space as for {DISK_FULL}.`,
	},
	{
		code: "CERTIFICATE_EXPIRED", severity: health.Failure,
		meaning: `The certificate of a broker or controller, or an intermediate CA in its chain, has expired. Only new
			connections fail, so the cluster degrades as nodes reconnect.`,
		action: `[Renew the certificate](operate/security.md#certificate-rotation).`,
	},
	{
		code: "CERTIFICATE_EXPIRING", severity: health.Warning,
		meaning: `The certificate of a broker or controller, or a CA in its chain, expires within a week.

			The active controller reads each broker's certificates with a TLS handshake on every TLS listener that it can reach: after
			the broker's start, then hourly, and every minute in the last week. It is anonymous except on the listeners
			[that get its credentials](reference/access-control.md#credentials-for-the-brokers), so others that require a client certificate
			log it as a failed login.`,
		action: `[Renew it](operate/security.md#certificate-rotation).`,
	},
	{
		code: "TASK_FAILING", severity: health.Warning,
		meaning: `Every attempt of a periodic task has failed for at least ten seconds, on a controller or on a shadow. The check
			shows the latest error, and clears after the next success.

			| the node fails to | consequence |
			| --- | --- |
			| take a snapshot, or delete an old one | The disk fills up. Without snapshots, restarts also take longer. |
			| store the leader's changes | The standby [lacks disk space](reference/failures.md#when-a-controllers-disk-fills-up), and falls behind. |
			| check its data files or its free disk space | {CONTROLLER_FILES_LOST} or {DISK_FULL} cannot warn you. |
			| derive, write or compact the event history | {yakt events} loses events. |
			| fetch the OAuth signing keys, or store their copy | Logins fail after a key rotation, or after a restart while the issuer is down. |
			| reload the certificates of its broker client | It keeps using the previous ones until they expire. |
			| register itself | Tools do not see its current listeners and features. |
			| become the active controller, or commit a change | Metadata cannot change. |
			| store the list of brokers that are ahead | After a restart, it may not recognize a broker that has lost metadata records. |
			| store the shadow's results | {yakt shadow report} is incomplete after a restart. |
			| run an operation, such as {BalanceLeaders} | That work is not done. This is a bug. |`,
		action: `Fix the reported error, usually the permissions or the disk of the data directory. The node retries automatically.
			If an operation fails, [report the bug](recover/troubleshooting.md#report-a-bug).`,
	},
	{
		code: "OLD_CONTROLLER", severity: health.Warning,
		meaning: `An Apache controller [is running after the migration](migrate/offline.md#when-an-old-controller-starts-again).
			Changes that reach it succeed but have no effect.`,
		action: `Stop it. Then run {yakt server --config FILE --take-over} on its host, or {yakt migrate seal DIR} if you no longer
			need the host.`,
	},
	{
		code: "REQUEST_PANICKED", severity: health.Warning,
		meaning: `A request hit a controller bug within the last hour. [Only that request failed](architecture.md#what-a-panic-ends), for example
			with UNKNOWN_SERVER_ERROR. Earlier steps of a multi-step change stay applied. If a broker sent the request,
			it may be unable to change its ISRs.`,
		action: `Find {request panicked} in the controller's log, stop the sender from repeating the request, and
			[report the bug](recover/troubleshooting.md#report-a-bug). A restart clears the warning, but is not required.`,
	},
}
