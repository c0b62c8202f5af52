package plan

import (
	"math"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/controller/image"
	"yakt/records"
)

// MutationBucket is the soft state of a quota on metadata changes (KIP-599). It gets tokens at the
// rate of the quota, and holds those of Settings.MutationWindow. Each partition that a request
// creates or deletes takes one token.
type MutationBucket struct {
	Key    string    // identifies the users and clients that share the bucket
	Tokens float64   // negative after a request that took more than there were
	Time   time.Time // of Tokens
	Full   time.Time // then the bucket is full again, like a new one
}

// mutationQuota counts the partitions that one request creates and deletes. Nil means that its sender
// has no quota.
type mutationQuota struct {
	strict   bool // refuse changes while the bucket has a debt
	rate     float64
	window   time.Duration
	bucket   MutationBucket
	exceeded bool
}

// newMutationQuota returns the quota for the sender of a request. Older clients do not know the error, so
// for them a quota only sets the throttle time of the response.
func (v *View) newMutationQuota(strict bool) *mutationQuota {
	rate, key := v.mutationRate()
	if rate == 0 {
		return nil
	}
	window := v.Settings.MutationWindow
	m := &mutationQuota{strict: strict, rate: rate, window: window, bucket: MutationBucket{Key: key, Time: v.Now}}
	m.bucket.Tokens = rate * window.Seconds()
	if old, ok := v.Mutations[key]; ok {
		elapsed := max(0, v.Now.Sub(old.Time)) // the clock can go back
		m.bucket.Tokens = min(m.bucket.Tokens, old.Tokens+rate*elapsed.Seconds())
	}
	return m
}

// mutationRate returns the rate of the quota for the sender, and the key of its bucket. The rate is
// 0 without a quota. The most specific quota counts, and a user is more specific than a client.
func (v *View) mutationRate() (rate float64, key string) {
	if v.Image.NumQuotas() == 0 {
		return 0, ""
	}
	_, name, _ := strings.Cut(v.Caller.Principal, ":")
	users := quotaChoices(image.QuotaUser, name)
	clients := quotaChoices(image.QuotaClientID, v.Caller.ClientID)
	for u, user := range users {
		for c, client := range clients {
			quota, _ := v.Image.Quota(slices.Concat(client, user)...)
			rate, ok := quota.Value(MutationRate)
			if !ok {
				continue
			}
			// Each user and client that a default applies to has its own bucket.
			if u == 1 {
				user = users[0]
			}
			if c == 1 {
				client = clients[0]
			}
			return rate, image.QuotaKey(slices.Concat(client, user))
		}
	}
	return 0, ""
}

// quotaChoices returns the parts of entities that include a name: the name, the default, and none.
func quotaChoices(kind, name string) [][]records.QuotaEntity {
	if name == "" {
		return [][]records.QuotaEntity{nil}
	}
	return [][]records.QuotaEntity{{{Type: kind, Name: &name}}, {{Type: kind}}, nil}
}

// take counts a change of some partitions, or refuses it.
func (m *mutationQuota) take(partitions int) *Refusal {
	if m == nil {
		return nil
	}
	if m.strict && m.bucket.Tokens < 0 {
		m.exceeded = true
		return refuse(kerr.ThrottlingQuotaExceeded,
			"The quota %s of this user or client is exceeded; retry in %d ms.", MutationRate, m.waitMillis())
	}
	m.bucket.Tokens -= float64(partitions)
	m.exceeded = !m.strict && m.bucket.Tokens < 0
	return nil
}

// waitMillis returns the time until the bucket has no debt, in milliseconds.
func (m *mutationQuota) waitMillis() int32 {
	return int32(min(math.MaxInt32, math.Round(max(0, -m.bucket.Tokens)/m.rate*1000)))
}

// throttleMillis returns the throttle time for the response.
func (m *mutationQuota) throttleMillis() int32 {
	if m == nil || !m.exceeded {
		return 0
	}
	return m.waitMillis()
}

// finishBucket returns the bucket after the request.
func (m *mutationQuota) finishBucket() *MutationBucket {
	if m == nil {
		return nil
	}
	const century = 100 * 365 * 24 * time.Hour // a small rate could need longer than a Duration holds
	seconds := min(m.window.Seconds()-m.bucket.Tokens/m.rate, century.Seconds())
	m.bucket.Full = m.bucket.Time.Add(time.Duration(seconds * float64(time.Second)))
	return &m.bucket
}
