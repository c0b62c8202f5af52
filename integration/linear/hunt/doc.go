// Package hunt looks for half-faults: machines that work in part, and copies of their disks. It also
// plays the operator. Each round causes two faults, or one fault and one operation, in a cluster of
// three controllers and three Apache brokers, and judges the consequences. No check knows a particular
// fault. See docs/design/simulation.md.
//
// What to play:
//
//	hunt_test.go     the hunt as a test, and its flags
//	orders.go        what those flags ask for
//	shard.go         a part of the rounds
//	hunt.go          one cluster after another, and what is kept of a finding
//	schedule.go      from a seed to the rounds
//	plan.go          one such round, and which faults can meet in it
//	kind.go          the traits of faults and operations
//	faults.go        the kinds of faults
//	copies.go        the faults that use snapshots of volumes
//	operations.go    the operator's planned work
//	volumes.go       older and emptied volumes, and their remedies
//	round.go         the steps of a round
//	remedies.go      the operator follows `yakt status`
//
// What to demand:
//
//	checks.go        the promises, and how long to wait for them
//	soundness.go     which servers have to work during the faults
//	demands.go       what a cluster has to reach
//	steady.go        what it has to keep
//	review.go        what must never happen
//	ledger.go        acknowledged changes, and what each server shows of them
//	tally.go         how often each check was applied or skipped
//	outages.go       the table of times without a change
//
// The world in which that happens:
//
//	sandbox.go       the namespaces in which a hunt runs
//	layout.go        the ways to set up a cluster
//	cluster.go       starts controllers, brokers and clients
//	machine.go       one server with its disk and clock
//	settings.go      the files and flags of servers
//	certificates.go  the stores for TLS
//	names.go         the name server
//	proxy.go         the proxy in front of a controller
//	clients.go       writers and readers of the ledger
//	records.go       the producer
//	commands.go      runs YAKt's commands
//	health.go        asks for the status, and whether a node can stop
//	journal.go       the logs of the servers and of the hunt
//	watch.go         a clock that stands still while the machine stalls
//
// It needs Linux and root. YAKT_SEED selects the schedule. A pass through all faults takes over two hours, so the soak plays
// it in shards:
//
//	YAKT_TIER=soak YAKT_SEED=7 go test -v -timeout 1h ./integration/linear/hunt -run TestHunt -shard 1/4
//
// # Flags
//
//   - -round N: only one round of the schedule, with all its events
//   - -shard 2/4: only that part of the rounds
//   - -duration D, -passes N, -first: when to end; by default after one pass
//   - -faults disk,member, -except slow: only faults and operations whose names contain one of these texts, or all but those
//   - -cluster tls,aliases: only clusters with these choices
//   - -single: one fault or operation in a round
//   - -no-brokers: only controllers, which needs no Java and little CPU
//   - -commit ID: that commit instead of the checkout
//   - -apache: Apache's controllers in the cluster sasl,names,voters,direct,local, or with tls at another distance, and with
//     the faults that apply to them; needs gcc, and findings do not fail the test
//   - -keep DIR: where the logs of findings go
//
// # Clusters
//
// The flag -cluster selects setups by these words:
//
//   - security: plain; tls, with client certificates; sasl, with PLAIN and no TLS; sasl-tls, with PLAIN over TLS
//   - addressing: names; addresses (IP addresses); aliases, where a node advertises its full name and the lists have its
//     short name
//   - discovery: voters (a list of voters); bootstrap (bootstrap servers); join, with -e; add, with --wait and yakt quorum add
//   - route: direct; proxy, with a TCP proxy in front of each controller
//   - distance: local; zones and regions, the harness's profiles of slow links and disks; continents, which is regions with a
//     round trip of 150 ms. All but local have TLS. Brokers and clients are close to each controller, and earlier releases run
//     only in local and zones. All but local need TAP devices and tc.
//
// # Faults
//
// A node must keep working under the faults with a star.
//
//   - the disk: hung-disk, crawling-disk (3 s a sync), slow-disk* (120 ms), read-only-disk, full-disk, low-disk (32 MiB free)
//   - the process: frozen-process, stalled-log*, clock-ahead* and clock-behind* (an hour), release-COMMIT* for the previous
//     release
//   - links between controllers: calls-out-dropped, calls-in-dropped, new-calls-out-dropped, new-calls-in-dropped,
//     large-packets-dropped, slow-link, network-down-for-all
//   - the proxy: proxy-hangs-up-in-turn and proxy-hangs-up-at-random, on half of the new connections from controllers
//   - names: dns-refused*, dns-silent*, dns-down-for-all*, new-ip*, dns-stale (a new IP address that the others do not get)
//   - credentials: password-sent-wrong, password-expected-wrong
//   - volumes: copy-with-list* and copy-without-list* of controllers, a staging-cluster* of three clones, an old-volume*
//   - only as the second fault of a round: killed-process, restart*, a power-cut* after which all controllers start at once,
//     a blackout of all servers, broker-killed, broker-frozen
//
// # Operations
//
// In a pass, each operation comes before a fault, which hits in its middle or after it. Each operation also runs during a
// fault. The clients pause for a restore or a recovery, so all their changes have to survive it.
//
//   - add-member, add-waiting-member: starts a fourth controller with -e, or with --wait and yakt quorum add; after the
//     fault, removes it
//   - remove-member: runs yakt quorum remove, and stops the node; after the fault, adds it again
//   - move-member: restarts a controller at another port; after the fault, moves it back
//   - wipe-member: starts a crashed controller with an empty directory
//   - superseded-volume: gives a controller an empty volume, and then its first one again
//   - outdated-volume: replaces the disks of two controllers, and puts the third one's volume back to before that
//   - emptied-majority: starts two controllers on empty volumes, and does what the third one advises
//   - backup: runs yakt backup, restores the file elsewhere, and looks into it
//   - restore, restore-everywhere: restores from a backup, on one controller or by mistake on all
//   - recover: loses two directories, and runs yakt quorum recover on the third
//   - upgrade-from-COMMIT, for the previous release: begins to upgrade a cluster that this release has started, with
//     can-stop and status at each step; after the fault, upgrades the other nodes
//
// After the faults, the operator follows the remedies of yakt status: start a server, confirm a move, replace a directory
// that is quarantined or does not rejoin, recover a quorum, or reset a broker whose metadata log is ahead of the quorum's. A
// remedy needs a cause. For example, if nobody has moved a node, a cluster that waits for the confirmation of a move is a
// finding.
//
// # Checks
//
//   - nothing-is-lost: Controllers, brokers and backups keep each acknowledged topic and config, and brokers each record.
//   - voters-agree: No two servers show different changes, and all images are equal after the round.
//   - copies-stay-apart: No change on a clone appears in the original, and no change on the original appears in a clone.
//   - changes-succeed, sound-nodes-follow: A sound majority takes changes, and under a sound leader each sound node shows
//     them.
//   - live-brokers-serve, dead-brokers-are-fenced: Meanwhile live brokers are unfenced, follow the log, forward changes and
//     take records. The others are fenced.
//   - stalls-fence-nobody: If controllers are only late (disk, log, a frozen process), no live broker is ever fenced.
//   - ok-means-it-works: If no change succeeds, neither /readyz nor status of any node keeps saying that all is well.
//   - yes-means-no-harm: After a yes from can-stop, that controller is stopped, and changes go on.
//   - processes-stay-up: Only a failed write or a wrong password ends a process.
//   - healthy-voters-stay: No member is quarantined, even if a remedy would heal that, unless several were restored.
//   - operations-succeed: The operator's commands succeed, unless a fault can be in their way.
//   - recovers: After the faults and the remedies, all controllers are healthy and all replicas are in sync.
//   - status-stays-ok, can-stop-stays-yes: Each node then says ok, and each controller may stop, for ten seconds without a
//     break. An answer that turns bad for the third time is a finding.
//   - calm-logs-no-error: No controller logs an ERROR between faults, or because of a restart or a backup.
//
// The first three checks run all the time. The faults get 15 seconds to take effect, and the cluster then has 30 more to
// meet a demand, on a clock that excludes stalls of the machine. The faults end one by one, and the demands apply again
// within 90 seconds after each. If a volume is reset to an older state while the other nodes cannot commit, changes of that
// round may be lost, and only ok-means-it-works applies.
//
// Without DNS, a node that restarts or moves is not sound. A node of an earlier release keeps its old bugs, so it is only
// restarted, killed or frozen, meets no clone, and is not asked for its status.
//
// One test verifies the checks themselves, by breaking each of them:
//
//	YAKT_TIER=soak go test -timeout 0 -parallel 4 ./integration/linear/hunt -run CanFire
//
// # Limits
//
// The hunter has no quorum of five and no authorizer, and does not combine operations with volume faults. Its disks hang and
// fail only in syncs, and lose no data in a crash or a power cut.
package hunt
