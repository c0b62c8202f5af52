package perf

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// BenchmarkACLDeletion compares what `yakt acls delete` costs for one ACL among 10,000 and among 100,000: its list, its
// preview, the deletion and the history's event. The rounds select it by its topic and by its principal in turn.
func BenchmarkACLDeletion(b *testing.B) {
	fewer := tier.BenchmarkSize(10_000, 10)
	nodes := []*harness.Yakt{startWithACLs(b, fewer), startWithACLs(b, 10*fewer)}
	var requests, withHistory [2]time.Duration
	for round := 0; b.Loop(); round++ {
		topic := round % fewer
		path := fmt.Sprint("/v1/acls?resourceType=TOPIC&resourceName=t", topic)
		if round%2 == 1 {
			path = fmt.Sprint("/v1/acls?principal=User:u", topic)
		}
		for i, y := range nodes {
			began := time.Now()
			y.Send(b, "GET", path, "")
			y.Send(b, "DELETE", path+"&validateOnly=true", "")
			y.Send(b, "DELETE", path, "")
			requests[i] += time.Since(began)
			y.Send(b, "GET", "/v1/events?limit=1", "") // This waits for the history.
			withHistory[i] += time.Since(began)
			createTopicACLs(b, y, topic, 1)
		}
	}
	b.ReportMetric(requests[0].Seconds()*1000/float64(b.N), "ms-among-10000")
	b.ReportMetric(float64(requests[1])/float64(requests[0]), "times-among-100000")
	b.ReportMetric(float64(withHistory[1])/float64(withHistory[0]), "times-with-history")
}

func startWithACLs(b *testing.B, n int) *harness.Yakt {
	const batch = 5000
	y := harness.StartYakt(b, "--override", "super.users=User:ANONYMOUS",
		"--override", "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer")
	for first := 0; first < n; first += batch {
		createTopicACLs(b, y, first, min(batch, n-first))
		y.Send(b, "GET", "/v1/events?limit=1", "")
	}
	return y
}

// createTopicACLs creates one ACL for each of n topics.
func createTopicACLs(b *testing.B, y *harness.Yakt, first, n int) {
	var acls []string
	for i := range n {
		acls = append(acls, fmt.Sprintf(
			`{"resourceType":"TOPIC","resourceName":"t%d","principal":"User:u%[1]d","operation":"READ","permissionType":"ALLOW"}`, first+i))
	}
	y.Send(b, "POST", "/v1/acls/batch", `{"acls":[`+strings.Join(acls, ",")+`]}`)
}
