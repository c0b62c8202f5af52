package recovery

// This file stores which brokers the controllers have read. In an outage, a permanent firewall looks like DNS that is late,
// and a controller that has gone down with the brokers remembers nothing. The mark tells the two apart: no timer skips a
// required replica on a broker that has it.

import (
	"yakt/controller/image"
	"yakt/controller/internal/stored/lastknown"
	"yakt/records"
)

// hasBeenRead reports whether the broker has told this term about a log.
func (a *reachability) hasBeenRead() bool {
	return a.progressAt > 0 || (a.hasAnsweredCheck && a.missingPermission == nil)
}

// changesOfReadMarks returns the records that mark the brokers which this term has read. They also delete the marks of the
// brokers that are gone for good, because a later broker with the same id may be behind a firewall.
func (r *Recovery) changesOfReadMarks(img *image.Image) (recs []records.Record) {
	marks := lastknown.In(img)
	for b := range img.Brokers() {
		if r.access[b.ID].hasBeenRead() && !marks.Has(lastknown.Read, b.ID) {
			recs = append(recs, lastknown.Read.Set(b.ID))
		}
	}

	for _, id := range marks.Brokers(lastknown.Read) {
		_, registered := img.Broker(id)
		if replicas, _ := img.NumReplicas(id); !registered && replicas == 0 {
			recs = append(recs, lastknown.Read.Clear(id))
		}
	}
	return recs
}
