package deferred

// This file describes the stored format of a page, which other releases read too.
//
//	key     yakt.balance.policy.deferred.BROKER.EPOCH.FROM.TO.NUMBER
//	value   TOPICID:PARTITION,PARTITION TOPICID:PARTITION
//
// The process of BROKER with the broker epoch EPOCH has recreated the listed replicas in the directory TO, while their
// partitions name FROM. A value lists up to 500 replicas, and NUMBER distinguishes keys that are otherwise equal. A replica is
// listed once for a process, in at most 34 bytes. Readers must check each entry against the broker and the partition, because
// an obsolete entry is deleted only after some time.
//
// The keys have the prefix "policy.", so older releases neither show them nor act on them.
