package harness

// WithKafkasDefaults adds to the arguments of a server those that give new topics one replica and a min.insync.replicas of 1. It is for
// tests that compare YAKt with Apache's controller, or whose topics must take writes with one of two replicas.
func WithKafkasDefaults(args ...string) []string {
	return append([]string{"--override", "default.replication.factor=1", "--override", "min.insync.replicas=1"}, args...)
}
