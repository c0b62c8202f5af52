package httpapi

import (
	"context"
	"strings"
	"testing"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/httpapi/health"
	"yakt/records"
)

func TestDiagnosticsShowOnlyPermittedTopicsAndConfigs(t *testing.T) {
	for _, configs := range []bool{false, true} {
		acls := []records.AccessControlEntry{
			entry(access.Cluster, access.Describe), entry(access.Topic("orders"), access.Describe),
			entry(access.Topic("secret"), access.DescribeConfigs), // does not imply DESCRIBE
		}
		if configs {
			acls = append(acls, entry(access.Topic("orders"), access.DescribeConfigs))
		}
		s := guarded(t, acls...)
		s.config.Facts = func(context.Context) (health.Facts, error) { return health.Facts{}, nil }
		c := s.config.Controller.(*fakeController)
		e := c.image.Edit()
		for i, r := range []records.Record{
			&records.RegisterBroker{BrokerID: 1, Fenced: true},
			&records.Config{ResourceType: image.ConfigBroker, Name: "min.insync.replicas", Value: new("1")},
			&records.Partition{TopicID: records.UUID{1}, Replicas: []int32{1}, ISR: []int32{1}, Leader: -1},
			&records.Partition{TopicID: records.UUID{2}, Replicas: []int32{1}, ISR: []int32{1}, Leader: -1},
		} {
			e.Replay(r, int64(90+i))
		}
		c.image = e.Image()
		for _, path := range []string{"/v1/health", "/v1/can-stop?ids=1", "/v1/why/orders"} {
			body := get(s, path).Body.String()
			showsConfig := configs && !strings.Contains(path, "can-stop")
			if !strings.Contains(body, "orders") || strings.Contains(body, "secret") ||
				strings.Contains(body, `"minIsr"`) != showsConfig {
				t.Errorf("%s, with DESCRIBE_CONFIGS %v: %s", path, configs, body)
			}
		}
	}
}
