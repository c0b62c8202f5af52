// Package sim runs the real controller on several nodes over a model of raft. One goroutine runs
// one event after another, and one seed decides every choice. So the same seed repeats a failure
// exactly.
//
// The simulated cluster has up to five nodes:
//
//	log.go          the metadata log of a node, as raftlog provides it
//	raft.go         the model of raft below that log
//	membership.go   changes of the quorum
//	snapshots.go    checkpoints
//
// Clients send requests to the nodes:
//
//	clients.go      connections, timeouts and retries
//	brokers.go      brokers, with their log directories (directories.go)
//	answers.go      what brokers tell a controller about their logs
//	questions.go    the time that such an answer takes, and the request handlers that it needs
//	tasks.go        the goroutines and timers with which a controller asks
//	follower.go     the copy of the metadata log on a broker
//	goals.go        an operator who sets goals of the balancer, and their invariants
//	applies.go      two owners who apply and prune, and their invariants
//	admins.go       administrators, with their configs (configs.go) and reads (reads.go)
//
// These files cause faults of raft, processes, disks, networks, brokers and operators:
//
//	faults.go        faults that happen from time to time
//	faultpoints.go   faults that can happen at a certain place in the model
//	brokerfaults.go  brokers that send outdated facts
//	crashes.go       true and false signs that a broker has crashed, and their invariants
//	clocks.go        clocks that jump
//	reserve.go       disks that are nearly full
//	mistakes.go      empty and older directories, migrations and recoveries
//
// All of that is the scenario Chaos. In the others, brokers store records, and decisions are
// tested by what happens to those:
//
//	replicas.go    logs of partitions, page caches, and the acknowledged records
//	longpoll.go    Fetches that travel and wait
//	outages.go     the scenario Outages, and the faults of both
//	losses.go      lost records and their events
//	judgements.go  the scenario Judgements: status and can-stop
//	moves.go       the scenario Moves: goals of the balancer, with acks=1, throttles, retention and compaction
//	policies.go    the scenario Policies: racks, small disks, and goals that no operator sets
//	troubles.go    the faults of that scenario; policyfacts.go passes its truth to package policycheck
//	disks.go       the scenario Disks: brokers that return with empty disks
//	elections.go   the scenario Elections: all replicas go down, and return in any order
//	restarts.go    the scenario Restarts: shutdowns that the policy max.shutdown.delay holds back
//	sickbrokers.go the scenario Sickness, for the policy demote.after; sickness.go has its faults
//	slowness.go    the scenario Slowness: slow, throttled and hung brokers; slowprogress.go has its invariants
//	restores.go    the scenario Restores: backups that are restored after moves and outages
//	rewinds.go     the scenario Rewinds: backups and volume snapshots; rewindchecks.go has its invariants
//	producers.go   its idempotent producers, and retention
//	diskdrains.go  the scenario DiskDrains: one disk is emptied and removed; localmoves.go has the brokers' disks
//	abandonedcopies.go the copies that a failed disk leaves on another one
//	demotions.go   which broker may be demoted, and for how long
//	hardships.go   slow starts, late returns, slow answers and crashing controllers, for Outages and Elections
//	guarantee.go   when no acknowledged record may be lost
//	coverage.go    the controller's verdict on each topic agrees with that
//	bestlogs.go    elections by the logs are no worse than those by the metadata
//	waits.go       they wait long enough, and no longer
//	marks.go       the marks of restarted brokers go when the cluster has healed
//	remedies.go    an operator who does what remedies say
//
// An oracle replays the batches that the quorum has committed. It checks all nodes and responses
// against them. Each invariant has a name, and the main ones are listed below:
//
//	oracle.go              replay
//	invariants.go          records, partitions and images
//	partitionchanges.go    single changes of partitions
//	deaths.go              the order in which brokers leave an ISR
//	leaderless.go          elections without a timer
//	waiting.go             brokers that know lost records, and their remedy
//	admission.go           who else may wait after a loss of metadata, and when one may begin
//	transactions.go        operations in several batches
//	sessions.go            broker sessions
//	responses.go           responses; partitionresponses.go has those about partitions
//	steadyheartbeats.go    responses that do not wait for a majority
//	histories.go           linearizability, with porcupine
//	recovery.go            recovery after the last fault
//
// Code in this package must follow three rules, or seeds do not repeat. Only events change
// anything. An event never calls back into the one that runs. Every random choice comes from the
// seed.
//
// # Flags
//
// docs/design/simulation.md introduces the tests. They accept these flags:
//
//   - -seeds N runs N seeds instead of 60, beginning with -from. -seed N runs one seed, and prints its result.
//   - -steps N sets the number of events with faults. -minutes N and -hours N set a simulated time instead, with Kafka's
//     timeouts.
//   - -step-records N sets the partitions in one step of a mass change. By default, even seeds have steps of one to three.
//   - -ignore-logs turns unclean recovery off, so that elections use only the metadata.
//   - -late-fencing turns early fencing off.
//   - -find NAME with -v lists the seeds that count a statistic.
//   - -duration sets the time of TestSearch, which begins at -from or else at YAKT_SEED.
//   - -v counts the losses by cause, the seeds that need an operator, and the time offline in rounds of 250 ms.
//
// # Invariants of all scenarios
//
// A failure reports the name and the kind of its invariant. Package invariant lists them all; search this package for the
// constant to find the rule. These are examples:
//
//   - the log: offsets-dense, one-leader-per-epoch, operations-whole, transactions-are-whole
//   - nodes: published-is-committed, nodes-agree, checkpoint-restores-the-image
//   - brokers: committed-is-never-truncated, histories-never-mix, fenced-only-when-silent
//   - losses of metadata: only-lost-records-make-wait, losses-need-a-witness
//   - crashes, with signs that are wrong at random: early-fencing-is-limited, unclean-elections-await-the-session
//   - responses: acknowledged-survives, histories-linearizable, recovers-within-bound
//   - partitions: leader-in-isr, elections-are-clean, elr-keeps-leaving-replicas
//   - the balancer: moves-keep-partitions-safe, nothing-moves-unasked, others-reassignments-stay, reached-means-reached,
//     no-throttle-remains
//
// # Invariants of the scenarios with records
//
// Each broker acts only on the metadata that it has fetched. New records stay in the page cache for up to 30 seconds. If a
// process is killed, they survive, and its connections close. If the machine loses power, they are lost, and the controller
// sees only silence.
//
//   - deaths-keep-their-order: If a broker leaves an ISR before its session ends, one that stays has outlived it, or died
//     before the partition was created.
//   - early-fencing-leaves-two-copies: A broker leaves no ISR to a single replica before its session ends. If it is shutting down,
//     an unclean election may drop it when another member registers again.
//   - three-replicas-fail-over-early: Two seconds after a kill, each partition with three replicas has acknowledged a record.
//   - steps-keep-the-order-of-deaths: Between the steps of a fencing, no broker that died later leaves an ISR to the broker
//     that is being fenced.
//   - lost-records-have-an-event: A partitions.unclean event follows each acknowledged record that is lost.
//   - empty-disks-wipe-nothing: Without power failures and unclean.leader.election.enable, no replica deletes an
//     acknowledged record, whichever disks are replaced, unless yakt elect has had to guess between logs with records. A
//     follower copies only once its directory is known.
//   - only-old-disks-are-awaited: A partition needs the operator only if one of several replicas still has its disk.
//   - ok-means-it-works: After the status ok, every partition takes a record and a change commits.
//   - yes-means-no-harm: After a yes from can-stop, the nodes stop. Changes still commit, and no partition stalls that works
//     in a second run without the stop.
//   - remedies-end-their-checks: The operator does the steps of one remedy and nothing else, and its finding clears.
//     Repeating that leads to ok.
//   - goals-lose-no-records: The balancer's new leader has all records of a working predecessor, apart from the last three
//     seconds. If brokers refuse their offsets, it may lag as far as the ISR allows. Automatic elections have the same rule.
//   - leaders-return: With automatic elections, each partition gets its preferred leader once all brokers are healthy.
//   - sufficient-rates-are-not-blamed: The balancer never asks for more than a rate that is three times what producers
//     write.
//
// TestKillAndPowerLoss and TestEarlyFencingAgainstSessions run each seed with and without early fencing, and check all invariants
// in both runs. They count each record that a run has acknowledged and lost. After a kill and a power loss, no partition may lose
// more with early fencing. After the many faults of TestOutages the runs diverge, so either may lose more. With early fencing, that
// needs faults of two of the partition's brokers, and must not happen in significantly more seeds than the reverse.
//
// The operator asks for the status only when every fault could have been noticed: half a second after a process was killed,
// five seconds after a silent death, and fifteen seconds after a broker stopped getting metadata.
//
// In TestDisks and TestElections, no broker repeats a directory assignment that was acknowledged. In half of the seeds,
// brokers send full requests for offline partitions, which the controller acknowledges although it defers them.
//
// In TestMoves, producers continue with acks=1 below min.insync.replicas. Followers have a limited speed and obey the
// throttles of both sides. Retention shortens the leaders' logs, and some brokers have compacted their logs.
//
// In TestGoals, the operator ends by deleting topics that have lost a partition, and by cancelling goals that have too few
// brokers. All other goals must then be reached. The brokers have no racks and report no disk usage; the tests of
// controller/internal/balance cover both.
//
// # Invariants of the guarantee
//
// The first two apply with ELR and without unclean elections, including an operator's. A replica counts as crashed until it
// is back in an ISR that accepts writes. If min.insync.replicas changes, its lowest value counts. Neither applies after a
// cancelled reassignment has taken the ISR below that value. They ignore the controller's marks.
//
//   - few-crashes-lose-nothing: No record is lost while fewer than min.insync.replicas replicas have stopped uncleanly or
//     lost their disks. Setting that config empties the ELR of a partition with a leader, and then only the next invariant
//     applies.
//   - surviving-records-are-found: No record is lost while fewer than that many have lost power or their disks, however
//     long a broker is down or starting. The exceptions are listed below.
//   - verdicts-match-the-conditions: A topic is reported as covered only if the simulator finds all conditions met, and as
//     outside only if it does not, or if a broker's answers fail.
//   - covered-topics-lose-nothing: A record that was acknowledged while its topic was reported as covered is lost only after
//     the topic was reported as outside, after two replicas have lost data, or to an event that the guarantee excludes.
//   - no-worse-log-wins: By its last epoch and its length, the winner's log is at least as good as that of the replica which
//     the metadata alone would elect. A log without records is worse than any log that ends later. Only yakt elect may guess
//     if an epoch is hidden.
//   - waits-for-logs-end: Once the default candidate and the marked brokers are back with their disks and can answer, a partition
//     gets a leader within one timeout. A failover, a change of the partition, an unfencing and an answer may each restart it.
//   - starting-brokers-are-awaited: For one timeout, unclean.leader.election.enable loses no record that a broker is
//     recovering while it sends heartbeats. A failover starts that timeout again.
//   - marks-are-cleared: The mark of a broker goes within seconds once none of its partitions is below min.insync.replicas.
//     That of a departure from an ISR goes after two sessions without an outage.
//   - recent-replicas-are-awaited: Without ELR or with a minimum of 1, an election loses no record of a replica that has left
//     the ISR within two sessions before the outage.
//   - fetching-brokers-are-not-down: The status never tells the operator to start a broker that recovers its logs without
//     heartbeats, as long as its fetches arrive.
//   - operators-end-any-wait: A request for unclean elections gives each partition a leader, although a broker stays down or
//     never finishes its start.
//   - returning-brokers-end-the-outage: Once all brokers are back, a partition needs the operator only if the replica that
//     is eligible to lead is in a new directory, and another log may be better.
//   - unheard-brokers-inherit-nothing: A shutdown leaves no ISR to brokers that answer pings, but have sent no heartbeat for
//     a session.
//
// A broker answers ListOffsets and Fetch only shortly after its first unfencing, and reports no more than an Apache broker.
// For example, it knows no leader epoch for a log that was empty when it started. Timestamps are unordered in half of the
// seeds, and the controller cannot send Fetch in a quarter. In half of the seeds of TestSeeds, unclean recovery uses logs
// that the brokers make up.
//
// The timeout is one minute, or 15 seconds in half of the seeds of TestElections. These are the exceptions to
// surviving-records-are-found:
//
//   - The seed sets the optional startup timeout, as one in ten does, and that has expired. It is twice the timeout.
//     This does not apply if the broker has been able to answer for long enough.
//   - No answer shows the last epoch of a log.
//
// # Hardships
//
// TestOutages and TestElections draw each of these faults independently:
//
//   - blackout (1 in 4 seeds): All brokers crash at the same moment, and one of them loses power. The active controller, or
//     all three, crash with them. In two of three blackouts, one broker is up to three minutes late. Another restarts
//     meanwhile, cleanly or not, and stays down for up to three minutes.
//   - breakdown (1 in 10 seeds): Once a certain broker has stopped, it stays down or never finishes its start. An operator
//     repairs it when the others are back. If partitions are still offline three minutes after that, the seed counts as one
//     that needs an operator, and half of those operators first elect leaders.
//   - controller crash loop (1 in 6 seeds): The active controller crashes every 6 to 30 seconds, for up to four minutes.
//   - late connectivity (1 in 5 seeds): A restarted broker sends heartbeats, but the controllers cannot reach it for up to
//     90 seconds. Requests time out, or fail at once.
//   - late logins (1 in 10 seeds): A restarted broker rejects the controller's credentials for up to 8 seconds.
//   - slow log recovery (1 in 6 seeds): After a crash, a broker registers but stays fenced for up to five minutes. It keeps
//     fetching metadata. In three of four such starts it sends no heartbeats, and otherwise their metadata offset stands still.
//   - overload (1 in 5 seeds): A restarted broker needs up to 8 seconds for each request.
//   - cold disk (1 in 5 seeds): A restarted broker needs up to 12 seconds to find the highest timestamp of a log.
//   - short retention (1 in 6 seeds): Retention or DeleteRecords removes all acknowledged records twice a minute, so a power
//     failure leaves an empty log. A record that any replica has deleted in this way does not count as lost.
//
// In a quarter of the seeds of TestElections, only one broker still has the latest records, and it restarts while the
// election waits for others.
//
// TestLockouts runs that scenario in clusters whose controllers cannot read random brokers, for lack of a listener, a password, a
// permission or a route. Access returns three minutes after the brokers. Some brokers deny only ListOffsets, and do so for good.
//
// In all scenarios, the controller's own code sends the requests, limits them and sets their timeouts. The simulator runs that
// code in coroutines, and suspends them until a response or a timeout is due in simulated time.
//
// # Invariants of applies
//
// In TestApplies, two owners apply and prune topics, configs, users, ACLs and quotas, in transactions of several batches.
//
//   - applies-are-all-or-nothing: After a committed apply, its owner has exactly the listed objects. A refused one is never committed.
//   - acknowledged-applies-are-whole: An apply is committed before it is acknowledged.
//   - owners-keep-their-objects: No other operation changes an owner's objects, not even an apply that lists one of them.
//
// # Invariants of restores
//
// TestRestores takes a backup of five brokers, moves partitions, causes faults, and restores the backup. The operator accepts the loss.
//
//   - restores-lose-nothing: The first leader afterwards has each acknowledged record that a surviving replica has. The exceptions
//     are unclean elections, an operator's election, and records that only new replicas have after a move that no log shows.
//   - partitions-in-doubt-stay: Until then, only the directories of a partition change. The election may end a reassignment.
//   - restore-waits-end, restore-waits-name-their-step: Once all brokers are back, a partition waits only if a log is empty or
//     hides its epochs, and the status names the command that ends that.
//
// TestRewinds returns to a backup or to snapshots of the controllers' volumes up to three times, sometimes to a copy from before
// an earlier loss. In between, topics grow, move, get another retention and are created again. Controllers fail over, clones
// fetch, and a broker may stay away through several losses. Idempotent producers write throughout. The operator restores from the
// newest log of a broker, or accepts the loss and resets the brokers, or first resets some without consent. The invariants above
// apply too, and a move excuses a lost record only after a consent.
//
//   - no-older-metadata-without-consent: A broker that has discarded lost records is served only after an operator has accepted
//     their loss. So it applies no older retention, and sets no partition aside.
//   - all-wait-while-one-is-ahead: No first broker follows while an unfenced one has a newer log, or any has shown one.
//   - producers-lose-nothing: No producer gets the id of one whose records a log has.
//   - leader-epochs-never-go-back: No leader gets an epoch below one that a log of the partition's name has had, unless the
//     present history has deleted that log's topic.
//   - snapshots-are-noticed: A loss begins if a broker keeps fetching with lost records.
//   - loss-waits-end, loss-waits-name-their-step: The status fails while a loss is open, and its steps bring all brokers back.
//     A broker without lost records gets no consent and no restart, also after a second restore.
//
// Nothing marks a snapshot, so only a witness reveals it: a registered broker that shows the active controller a position which
// its log lacks. That controller must stay active for a quarter of a session. The invariants do not cover what happens before:
//
//   - The log reaches a broker's lost position again, with the same offset and epoch.
//   - A broker that has discarded its log is served.
//   - A broker without lost records gets a change by which it leads without acknowledged records, or beside another leader.
//   - The witnesses halt, because their epoch has another leader than they know.
//   - A broker without lost records gets producer ids again.
//
// A broker is no witness either if the snapshot has an observed loss that has yet to admit it. A run ends when it reaches this
// limit, except that repeated producer ids just stay unused. -v counts each case.
//
// # Invariants of slow brokers
//
// TestSlowness runs four brokers under controllers with default settings. One broker takes 0.2 to 50 seconds for each request,
// throttles the controller, or has a disk that hangs. Then brokers restart, a tool reorders the replicas, or an operator sets a
// goal. In some seeds a follower stays 25 seconds behind, but in the ISR.
//
//   - due-elections-happen: A preferred leader that Apache's timer would elect leads within two minutes, or twelve response
//     times. The exceptions are a successor that lags, and a broker that hangs or takes over 30 seconds. A successor with other
//     replicas out of sync gets five more minutes.
//   - handovers-are-independent: If both brokers are quick, that takes 15 seconds.
//   - restarted-brokers-lead-early: Also after a restart of all brokers, partitions without a slow replica do not need the timer.
//   - slow-brokers-hand-over: A demotion ends within the same two minutes, and a drain ends too.
//   - late-answers-lose-no-records: A successor lags by no more than its answers can hide, and before the timer not at all.
//   - hung-leaders-keep-their-partitions, hung-disks-block-few-handlers: A hung disk causes no election, and blocks two request
//     handlers through five failovers. A failover before the suspension is stored costs up to two more.
//
// # Invariants of the drains of disks
//
// TestDiskDrains runs three or four brokers with two or three disks each. A disk may hang or fail, a copy may stop, and a broker may
// crash just before it swaps a replica for its copy. The invariants of the guarantee and of TestMoves apply too.
//
//   - disk-drains-end-or-say-why, disk-drains-end: The goal is reached, or the status says why not. It is reached after the repair.
//   - reached-means-removable: While the goal is called reached, the disk has no replica and no copy.
//   - drains-fill-no-disk, few-local-moves-run, local-moves-are-throttled: No disk overflows, and a broker has at most four copies.
//   - bad-disks-get-no-local-moves: Three seconds after a disk has failed or hung, its broker gets no request that names a partition.
//   - risky-local-moves-need-consent, old-brokers-finish-their-moves: A broker without the fixes of Kafka 4.2 moves replicas only
//     with the operator's consent, and discards a copy only to protect a disk.
//   - abandoned-copies-are-named, abandoned-copies-end-their-moves: The status and can-stop name exactly the folders of the copies that
//     a failed disk has left behind, and no broker is asked to move a replica that has one.
//   - cordons-name-present-disks: No registered process has a cordon for a directory that it lacks.
//
// # Invariants of the policies
//
// TestPolicies runs five or six brokers with repair.after=1m and relieve.above=85%. Their disks are small and of unequal
// sizes, and a deleted replica frees its space after a minute. The seed decides whether brokers have racks, whether two
// share a disk, whether a topic is exempt, and whether brokers report their offsets and their min.insync.replicas. In each
// run, other files fill a disk and two short faults occur. The seed adds some of these faults, most of which last until the
// run ends:
//
//   - A broker dies permanently, or crashes at each start, either while it loads its logs or after it has served for some
//     seconds.
//   - A rack loses power, or other files take most of the room on all disks.
//   - Topics are created and deleted, once or every few seconds.
//   - A follower gets no records from one leader. So it lags, and moves between the two are stuck.
//   - An operator asks for a rebalance, a drain or a replication factor, and walks away.
//
// Every second, package policycheck tries each replica of a dead or full broker on each other broker. A clock runs while it
// finds a safe move and the policy has no documented reason to wait. The search accepts only moves that stay three points
// below the disk limit, so a policy may do more than the search finds.
//
//   - full-disks-are-relieved: Within ten minutes on that clock, the disk is below the threshold, or no safe move is left.
//   - stalled-reliefs-warn: Whatever a relief waits for, a replica leaves the full broker within five minutes. Only the time in
//     which POLICY_HELD_BACK names that broker does not count.
//   - dead-brokers-are-repaired: Within repair.after and ten minutes, no replica that can move is left. The clock pauses
//     while a process of the broker runs.
//   - policies-keep-racks, policies-keep-preferred-leaders: An automatic move spreads no partition worse, and changes the
//     preferred leader only if that replica moves.
//   - policies-stop-no-writes: A partition that takes writes with acks=all does so during and after the move, by the
//     brokers' own min.insync.replicas.
//   - policies-fill-no-disk: A move starts only if it fits its target's file system, together with all that is on its way
//     there.
//   - exempt-topics-stay: No policy moves an exempt topic.
//   - repairs-wait-their-time, policies-wait-for-outages: A policy drains no broker before its time. It starts no move while
//     a broker is down, apart from one that is being drained.
//   - failed-moves-back-off, nothing-swings-back: Without a new fault, the same move is cancelled at most three times in ten
//     minutes, and no partition returns to the same broker twice.
//   - second-copies-stay: No policy takes back a replica that has been in sync while the leader is alone in an ISR that needs more.
//   - policies-come-to-rest: In the end nothing moves, and each dead broker or full disk that is left has its own
//     warning: POLICY_HELD_BACK with that broker, or GOALS_BLOCKED if an operator drains it.
//
// # Invariants of delayed shutdowns
//
//   - rolling-restarts-refuse-no-writes: While a tool restarts the brokers without waiting for their replicas, each
//     partition that can spare a replica keeps a leader and min.insync.replicas.
//   - delayed-shutdowns-end: A broker begins its shutdown within max.shutdown.delay, also across failovers.
//
// # Invariants of demotions
//
// TestSickness runs three to five brokers with demote.after and max.shutdown.delay. A broker is sick if its data disk hangs, or if
// no follower can reach it. A hung metadata log, a split between groups of brokers, two followers that reach nobody, an
// overloaded leader and throttled followers only look like that. The seed adds idle partitions, maintenance windows, slow
// controllers, failovers, rolling restarts and the faults of TestOutages. Leaders check for lagging followers every 15 seconds.
// The invariants of the guarantee and delayed-shutdowns-end apply too.
//
//   - only-sick-brokers-are-demoted: The broker was sick within the last 15 seconds.
//   - several-suspects-stop-demotions: No other broker has shown a sickness for longer than that. An unreachable leader shows
//     it only until its followers leave the ISR.
//   - one-broker-is-demoted, windows-stop-demotions: The policy acts on one broker at a time, and begins no demotion during a
//     maintenance window.
//   - demotions-elect-from-the-isr, demotions-keep-the-minimum: A new leader comes from the ISR, and the sick broker stays in
//     an ISR that needs it.
//   - demotions-outlast-the-sickness: A demotion ends only after ten times demote.after without a symptom.
//
// A quarter of the seeds have a single sick broker, and no other fault than a failover during its demotion:
//
//   - sick-brokers-are-demoted, writes-resume: Partitions with enough other replicas take records within two minutes of a
//     hang, or one minute of a cut. A hung leader that is alone in its ISR is the exception.
//   - leadership-returns, relapses-wait-longer: The recovered broker leads its partitions again, and later after a relapse.
//
// # Limits
//
// The tests with records have no certificates, and only TestDiskDrains has failed disks, once the metadata has each replica's directory.
// In TestPolicies, a broker has one log directory and keeps running when it is full.
// The simulator calls the functions that decide a health status or an event, but not the code that
// collects facts from other controllers or stores the history. Its quorum changes only after every voter has the previous
// change. It also excludes these real effects:
//
//   - A node may announce a new epoch to brokers and then be erased. The brokers wait until the quorum reaches that epoch.
//   - The active controller may briefly report that a healthy broker's metadata log is ahead, if the broker has heard of a
//     later epoch.
//   - Nodes on old snapshots of their volumes have forgotten entries and votes, so committed records can be lost and brokers
//     can halt (docs/design/migration.md#no-broker-halts).
//   - An accidental second cluster adopts a broker with an empty log, and never stops once it has a topic.
package sim
