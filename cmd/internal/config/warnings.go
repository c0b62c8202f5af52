package config

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/configs"
)

// likelyMistakes returns warnings about keys that Kafka accepts, but probably not as they were meant.
func (s *Settings) likelyMistakes() (all []string) {
	for _, key := range s.Ignored {
		for _, row := range rows(new(Settings)) {
			if configs.BrokerType(key) == kmsg.ConfigTypeUnknown && row.Key != "" && row.Key != key &&
				edits(key, row.Key, maxEdits+1) <= maxEdits {
				all = append(all, fmt.Sprintf("%s is unknown; did you mean %s?", key, row.Key))
				break
			}
		}
	}
	if s.Protocol == Plaintext && slices.Contains(s.Ignored, "ssl.client.auth") && s.Properties[switches[2]] == "" {
		all = append(all, fmt.Sprintf("the listener %s uses PLAINTEXT in spite of the keys for TLS; add %s=%[1]s:SSL",
			s.ListenerName, switches[2]))
	}
	if slices.Contains(s.Ignored, "cluster.id") {
		all = append(all, "cluster.id has no effect, here as in Kafka; use --cluster-id, or the variable CLUSTER_ID")
	}
	if dir := s.listedDataDir(); strings.Contains(s.Properties["metadata.log.dir"], ",") && !strings.Contains(dir, ",") {
		all = append(all, "metadata.log.dir is one path, but this node's data is at the part before its comma; set it to "+dir)
	}
	const heartbeatKey = "broker.heartbeat.interval.ms"
	if ms, _ := strconv.ParseInt(cmp.Or(s.Properties[heartbeatKey], "2000"), 10, 32); 2*ms > s.SessionTimeout.Milliseconds() {
		all = append(all, fmt.Sprintf("with %s=%d on the brokers, one late heartbeat fences a broker; "+
			"set broker.session.timeout.ms to at least %d", heartbeatKey, ms, 2*ms))
	}
	if s.Authorizer == nil {
		return all
	}
	if strings.Contains(s.Properties[superUsersKey], ",User:") {
		all = append(all, superUsersKey+" has a comma between two principals; separate them with semicolons")
	}
	if value := s.Properties[allowEveryoneKey]; value != "" {
		if _, ok := configs.ParseBool(value); !ok {
			all = append(all, allowEveryoneKey+" is neither true nor false, and counts as false")
		}
	}
	return all
}
