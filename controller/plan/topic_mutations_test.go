package plan

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/records"
)

// quotaTest sends requests of one client, with quotas on metadata changes.
type quotaTest struct {
	*story
	from    access.Caller
	buckets map[string]MutationBucket
}

// newQuotaTest sets quotas such as "user=alice 2", which means two partitions a second. An unused
// quota adds up for ten seconds.
func newQuotaTest(t *testing.T, quotas ...string) *quotaTest {
	s := newStory(t)
	s.startBrokers(1)
	s.settings.MutationWindow = 10 * time.Second
	for _, q := range quotas {
		entity, rate, _ := strings.Cut(q, " ")
		s.runLine("alter-quotas | " + entity + " controller_mutation_rate=" + rate)
	}
	from := access.Caller{Principal: "User:alice", ClientID: "app"}
	return &quotaTest{story: s, from: from, buckets: map[string]MutationBucket{}}
}

// send returns the error of the only item in the response, and the throttle time.
func (q *quotaTest) send(plan func(*View) Result) (code int16, throttle int32) {
	q.tb.Helper()
	r := q.do(func(v *View) Result {
		v.Caller, v.Mutations = q.from, q.buckets
		return plan(v)
	})
	if r.Bucket != nil {
		q.buckets[r.Bucket.Key] = *r.Bucket
	}
	switch resp := r.Response.(type) {
	case *kmsg.CreateTopicsResponse:
		return resp.Topics[0].ErrorCode, resp.ThrottleMillis
	case *kmsg.CreatePartitionsResponse:
		return resp.Topics[0].ErrorCode, resp.ThrottleMillis
	case *kmsg.DeleteTopicsResponse:
		return resp.Topics[0].ErrorCode, resp.ThrottleMillis
	}
	panic("unexpected response")
}

func (q *quotaTest) create(version int16, name string, partitions int32, validateOnly bool) (int16, int32) {
	q.tb.Helper()
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Version, req.ValidateOnly = version, validateOnly
	req.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: name, NumPartitions: partitions, ReplicationFactor: 1}}
	return q.send(func(v *View) Result { return CreateTopics(v, req) })
}

func (q *quotaTest) grow(version int16, name string, count int32, validateOnly bool) (int16, int32) {
	q.tb.Helper()
	req := kmsg.NewPtrCreatePartitionsRequest()
	req.Version, req.ValidateOnly = version, validateOnly
	req.Topics = []kmsg.CreatePartitionsRequestTopic{{Topic: name, Count: count}}
	return q.send(func(v *View) Result { return CreatePartitions(v, req) })
}

func (q *quotaTest) delete(version int16, name string) (int16, int32) {
	q.tb.Helper()
	req := kmsg.NewPtrDeleteTopicsRequest()
	req.Version, req.TopicNames = version, []string{name}
	req.Topics = []kmsg.DeleteTopicsRequestTopic{{Topic: &name}}
	return q.send(func(v *View) Result { return DeleteTopics(v, req) })
}

// expect checks the answer to a request.
func (q *quotaTest) expect(want *kerr.Error, wantThrottle int32) func(int16, int32) {
	q.tb.Helper()
	return func(code int16, throttle int32) {
		q.tb.Helper()
		if kerr.TypedErrorForCode(code) != want || throttle != wantThrottle {
			q.tb.Errorf("got %v and %d ms, want %v and %d ms", kerr.ErrorForCode(code), throttle, want, wantThrottle)
		}
	}
}

func TestQuotaLimitsMetadataChanges(t *testing.T) {
	q := newQuotaTest(t, "user=alice 2")
	exceeded := kerr.ThrottlingQuotaExceeded
	q.expect(nil, 0)(q.create(7, "a", 10, false)) // of 20
	q.expect(nil, 0)(q.create(7, "b", 14, false)) // a request may leave a debt, here of 4
	q.expect(exceeded, 2000)(q.create(7, "c", 1, false))
	q.expect(exceeded, 2000)(q.grow(3, "a", 11, false))
	q.expect(exceeded, 2000)(q.delete(6, "a"))
	q.expect(nil, 0)(q.create(7, "c", 1, true)) // only validates
	q.expect(nil, 0)(q.grow(3, "a", 11, true))

	q.now = q.now.Add(time.Second)
	q.expect(exceeded, 1000)(q.create(6, "c", 1, false))
	q.now = q.now.Add(time.Second)
	q.expect(nil, 0)(q.grow(3, "a", 16, false)) // a debt of 6
	q.now = q.now.Add(-time.Hour)
	q.expect(exceeded, 3000)(q.delete(5, "a"))

	q.now = q.now.Add(time.Hour)
	q.expect(nil, 0)(q.delete(5, "a")) // 16 of 20
	q.expect(nil, 0)(q.create(7, "c", 4, false))
	q.expect(nil, 0)(q.create(7, "d", 1, false)) // the bucket is empty, but has no debt
	q.expect(exceeded, 500)(q.create(7, "e", 1, false))
}

func TestQuotaOnlyDelaysOlderClients(t *testing.T) {
	q := newQuotaTest(t, "user=alice 2")
	q.expect(nil, 0)(q.create(5, "a", 20, false))
	q.expect(nil, 5000)(q.create(5, "b", 10, false))
	q.expect(nil, 10_000)(q.grow(2, "b", 20, false))
	q.expect(nil, 20_000)(q.delete(4, "a"))
	q.expect(kerr.ThrottlingQuotaExceeded, 20_000)(q.delete(5, "b"))
}

func TestMostSpecificQuotaCounts(t *testing.T) {
	quotas := []string{ // the most specific first
		"user=alice,client-id=app 1", "user=alice,client-id=default 2", "user=alice 3",
		"user=default,client-id=app 4", "user=default,client-id=default 5", "user=default 6",
		"client-id=app 7", "client-id=default 8",
	}
	key := func(names ...string) string {
		var entity []records.QuotaEntity
		for i, kind := range []string{image.QuotaClientID, image.QuotaUser} {
			if names[i] != "" {
				entity = append(entity, records.QuotaEntity{Type: kind, Name: &names[i]})
			}
		}
		return image.QuotaKey(entity)
	}
	both, user, client := key("app", "alice"), key("", "alice"), key("app", "")
	buckets := []string{both, both, user, both, both, user, client, client}
	for i := range quotas {
		q := newQuotaTest(t, quotas[i:]...)
		v := q.view()
		v.Caller = q.from
		if rate, bucket := v.mutationRate(); rate != float64(i+1) || bucket != buckets[i] {
			t.Errorf("with %q the rate is %v and the bucket %q", quotas[i:], rate, bucket)
		}
	}
	v := newQuotaTest(t, "user=bob 1", "client-id=other 1").view()
	v.Caller = access.Caller{Principal: "User:alice", ClientID: "app"}
	if rate, _ := v.mutationRate(); rate != 0 {
		t.Errorf("quotas of others give the rate %v", rate)
	}
}
