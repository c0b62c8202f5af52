package plan

// This file enforces the quota controller_mutation_rate (KIP-599), which limits how fast a user or client creates and
// deletes partitions. It is a token bucket that can go into debt: a change passes as long as the bucket has no debt,
// however many tokens it takes. Later ones have to wait until the debt is paid.
//
// A plan changes no state itself. It works on a copy of the bucket, and returns that in its Result.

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
	// Key identifies the users and clients that share the bucket.
	Key string
	// Tokens is what the bucket holds. It is negative after a request that took more than there were.
	Tokens float64
	// Time is the moment at which the bucket held Tokens.
	Time time.Time
	// Full is the moment at which the bucket is full again. From then on it is like a new one.
	Full time.Time
}

// mutationQuota counts the partitions that one request creates and deletes. Nil means that its sender
// has no quota. The methods that plans call accept nil.
type mutationQuota struct {
	// strict says that changes are refused while the bucket has a debt. Otherwise they only count.
	strict bool
	// rate is the quota, in tokens a second. It is above 0.
	rate float64
	// window is the time for which unused tokens add up.
	window time.Duration
	// bucket is the sender's bucket, less the tokens that this request has taken so far.
	bucket MutationBucket
	// throttled says that the response tells the client to wait.
	throttled bool
}

// newMutationQuota returns the quota for the sender of a request, or nil if it has none. Older clients do not know the
// error of a refusal. For them strict is false, and a quota only sets the throttle time of the response.
func (v *View) newMutationQuota(strict bool) *mutationQuota {
	rate, key := v.mutationRate()
	if rate == 0 {
		return nil
	}

	window := v.Settings.MutationWindow
	capacity := rate * window.Seconds()
	tokens := capacity // A bucket that the view lacks is full.
	if old, ok := v.Mutations[key]; ok {
		elapsed := max(0, v.Now.Sub(old.Time)) // The clock can go back.
		refilled := old.Tokens + rate*elapsed.Seconds()
		tokens = min(capacity, refilled)
	}

	return &mutationQuota{
		strict: strict,
		rate:   rate,
		window: window,
		bucket: MutationBucket{Key: key, Tokens: tokens, Time: v.Now},
	}
}

// mutationRate returns the rate of the quota for the sender, and the key of its bucket. The rate is
// 0 without a quota. The most specific quota counts, and a user is more specific than a client.
func (v *View) mutationRate() (rate float64, key string) {
	if v.Image.NumQuotas() == 0 {
		return 0, ""
	}

	_, userName, _ := strings.Cut(v.Caller.Principal, ":")
	users := quotaChoices(image.QuotaUser, userName)
	clients := quotaChoices(image.QuotaClientID, v.Caller.ClientID)

	for userChoice, user := range users {
		for clientChoice, client := range clients {
			entity := slices.Concat(client, user)
			quotas, _ := v.Image.Quota(entity...)
			value, isSet := quotas.Value(MutationRate)
			if !isSet {
				continue
			}

			// Each user and client that a default applies to has its own bucket, so the key has their names.
			if userChoice == quotaChoiceDefault {
				user = users[quotaChoiceNamed]
			}
			if clientChoice == quotaChoiceDefault {
				client = clients[quotaChoiceNamed]
			}
			bucketOwner := slices.Concat(client, user)
			return value, image.QuotaKey(bucketOwner)
		}
	}
	return 0, ""
}

// These are indexes in the result of quotaChoices.
const (
	quotaChoiceNamed   = 0
	quotaChoiceDefault = 1
)

// quotaChoices returns the ways in which the entity of a quota can include a user or a client, the most specific first:
// it has the name, it has the default of that type, or it has no part of that type. For an empty name only the last
// way exists. Each way is the list of the parts that it adds to the entity.
func quotaChoices(entityType, name string) [][]records.QuotaEntity {
	if name == "" {
		return [][]records.QuotaEntity{nil}
	}
	return [][]records.QuotaEntity{
		{{Type: entityType, Name: &name}},
		{{Type: entityType}},
		nil,
	}
}

// take counts a change of some partitions, or refuses it.
func (q *mutationQuota) take(partitions int) *Refusal {
	if q == nil {
		return nil
	}
	if q.strict && q.inDebt() {
		q.throttled = true
		return refuse(kerr.ThrottlingQuotaExceeded,
			"The quota %s of this user or client is exceeded; retry in %d ms.", MutationRate, q.waitMillis())
	}

	q.bucket.Tokens -= float64(partitions)
	// A client that can be refused is told to wait only with a refusal. An older one is told as soon as it is in debt.
	q.throttled = !q.strict && q.inDebt()
	return nil
}

func (q *mutationQuota) inDebt() bool { return q.bucket.Tokens < 0 }

// waitMillis returns the time until the bucket has no debt, or the longest time that fits a response.
func (q *mutationQuota) waitMillis() int32 {
	const millisPerSecond = 1000
	debt := max(0, -q.bucket.Tokens)
	millis := math.Round(debt / q.rate * millisPerSecond)
	return int32(min(math.MaxInt32, millis))
}

// throttleMillis returns the throttle time for the response.
func (q *mutationQuota) throttleMillis() int32 {
	if q == nil || !q.throttled {
		return 0
	}
	return q.waitMillis()
}

// finishBucket records when the bucket will be full again, and returns it for the Result of the plan.
func (q *mutationQuota) finishBucket() *MutationBucket {
	if q == nil {
		return nil
	}

	// An empty bucket needs one window to fill. Its tokens shorten that time, and a debt lengthens it.
	secondsToFill := q.window.Seconds() - q.bucket.Tokens/q.rate
	// A small rate could need longer than a Duration holds.
	const century = 100 * 365 * 24 * time.Hour
	secondsToFill = min(secondsToFill, century.Seconds())

	timeToFill := time.Duration(secondsToFill * float64(time.Second))
	q.bucket.Full = q.bucket.Time.Add(timeToFill)
	return &q.bucket
}
