package elections

// This file deletes the timers that the releases 826f6e6c and 80a4d7ec have stored in the metadata. Their keys are
// yakt.balance.policy.recovery.MILLISECONDS.NUMBER, for the starts of waits and for last calls, and
// yakt.balance.policy.recovery.starting. If such a release becomes active again, it starts its waits anew.
// It also deletes yakt.balance.policy.recovery.read.BROKER, which b27433c3 stores again as soon as it has read the broker.

import (
	"regexp"

	"yakt/controller/image"
	"yakt/controller/internal/stored"
	"yakt/records"
)

var obsoleteKey = regexp.MustCompile(`^` + regexp.QuoteMeta(stored.RecoveryPrefix) + `(-?\d+\.\d+|starting|read\.\d+)$`)

// deleteObsolete returns the records that delete those keys from an image.
func deleteObsolete(img *image.Image) (recs []records.Record) {
	for key := range stored.WithPrefix(img, stored.RecoveryPrefix) {
		if obsoleteKey.MatchString(key) {
			recs = append(recs, stored.Record(key, nil))
		}
	}
	return recs
}
