package recovery

// This file describes the stored format of the waits, which other releases read too. The configs are stored beside the
// balancer's goals. cohorts.go stores each wait that lasts for more than a second:
//
//	key     yakt.balance.policy.recovery.MILLISECONDS.NUMBER
//	value   TOPICID:PARTITION/EPOCH,PARTITION/EPOCH TOPICID:PARTITION/EPOCH
//
// The waits of up to 700 listed partitions began at that Unix time, and NUMBER distinguishes keys with the same time. An entry
// is valid only while its partition has no leader and that leader epoch. The key is deleted once no entry is valid. If several
// keys have the same entry, the earliest is the start of the wait, and each later one stands for a last call.
//
// While such a wait lasts, startups.go lists up to 700 brokers that are recovering their logs. Each has its broker epoch, and
// the Unix time at which it finished, or 0:
//
//	key     yakt.balance.policy.recovery.starting
//	value   BROKER/EPOCH/MILLISECONDS BROKER/EPOCH/MILLISECONDS
