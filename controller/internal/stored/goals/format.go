package goals

// This file describes the stored format of the goals, which other releases read too. encoding.go reads and writes it.
//
// Each key begins with "yakt.balance.". Numbers are decimal, and the parts of a value are separated by a space.
//
// The goals:
//
//   - drain.BROKER, demote.BROKER, even: "true". The key "even" is a rebalance. A drain that a policy has set is "repair".
//   - even.in: a rebalance of some topics. The first part has the patterns to include, and the second the patterns to leave
//     alone. Each part is a list with commas, and may be empty.
//   - return.BROKER: "true" after a demotion is undone, until the broker has its leaders back.
//   - factor.TOPICID: the new replication factor.
//   - relieve.BROKER: disk balancing. The parts are the bytes of replicas that may stay in a log directory; the required sum
//     of those bytes and the free space afterwards; the directory's path, in Go's quotes; then, optionally, the bytes that it
//     was to move and the brokers that were to get them.
//   - relieved.BROKER: the same value after disk balancing has ended, until the disk is clearly below the threshold.
//   - disk.BROKER.PATH: the drain of a log directory. The parts are its id, or zeros; "true" once the broker has reported it as
//     empty; the rule for local moves, in Go's quotes: "", "accept" or "never".
//   - place.TOPICID.PARTITION.BROKER: the path of the directory that a replica is to be in. placements: "true" while there are any.
//
// The settings of the goals, which are deleted with the last goal at the latest:
//
//   - confirmed: the leader epoch in which an operator has asked for the goals. They are paused without it, and after a
//     continuation (a migration, recovery or restore) with a later epoch.
//   - rate: bytes a second.
//   - fill: the disk limit in percent.
//   - stalls: "true" if partitions may move although they take no writes meanwhile.
//   - planned: the preview that an operator has agreed to: its moves, its bytes, whether it had sizes, and its offset.
//
// The moves:
//
//   - move.TOPICID.PARTITION: the broker that gets a replica; the one that loses it, or -1; "true" if the balancer has added
//     the replica to the topic's throttled ones; then the list of replicas after the second step, if the move has one.
//   - policy.origin.TOPICID.PARTITION: the same two brokers; "true" if a policy has asked for the move; then the same three
//     parts for each move that this one interrupts, the latest first.
//   - throttle: the follower.replication.throttled.rate that the balancer has set for all brokers; the one before it, if
//     any. It is deleted with the last move.
//   - local.TOPICID.PARTITION: a move within a broker. The parts are the broker; the paths of the source and of the target, in Go's
//     quotes; "true" if a policy has asked for the move; "true" if it is being cancelled.
//   - throttle.local: like "throttle", for replica.alter.log.dirs.io.max.bytes.per.second.
//   - cordon.BROKER.PATH: an entry that the balancer has added to cordoned.log.dirs. The parts are the broker epoch for which it is
//     valid, and the value in the broker's file, in Go's quotes.
//
// An origin is not a policy. It has the prefix "policy." because older releases ignore unknown keys there. They neither write
// nor delete an origin, so it applies only to a move between its two brokers. A move without an origin belongs to a policy if
// its source broker has a repair or disk balancing goal.
//
// The policies:
//
//   - policy.NAME: a policy, in milliseconds, percent, bytes a second or as a count.
//   - policy.hold.until: the end of a maintenance window, in milliseconds since 1970.
//   - policy.protect.PATTERN, policy.exempt.PATTERN: "true".
//   - policy.demoted: the broker that demote.after has demoted; "stalled" or "unreachable"; "true" once all its partitions
//     have had their elections.
//   - policy.demotions.BROKER: the number of its recent demotions that have ended.
//   - policy.confirmed: like "confirmed", for the policies that move replicas or leaders.
//   - policy.confirmed.exempting: the same, as earlier releases store it while there are exemptions.
//   - policy.shutdown.BROKER: a delayed shutdown. The parts are the broker epoch; the milliseconds that the broker has waited;
//     when that was measured, in milliseconds since 1970; a broker that it waits for. It applies only to that broker epoch.
//
// The replication factors that nobody has chosen, which have the prefix "policy." for the same reason as an origin:
//
//   - policy.growth.topic.TOPICID: the number of replicas that the controller has given the topic, or that its key factor.TOPICID
//     is giving it; when the topic was created, in milliseconds since 1970. It applies only while that number is right.
//   - policy.growth.paused: "true" after a pause, until a resumption or until no topic has to grow.
//
// A controller whose release knows goals registers the feature yakt.balance. Its level is 2 if the release knows even.in,
// return and moves in two steps, 3 if it knows policies, 4 if it knows exemptions, and 5 if it knows demote.after and
// max.shutdown.delay. A release ignores the policies that it does not know, and leaves them stored.
