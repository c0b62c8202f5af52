package plan

import (
	"yakt/controller/image"
	"yakt/records"
)

// MaxBalanced is the number of leaders that one [BalanceLeaders] moves. Apache Kafka has the same
// limit, because each move interrupts producers.
const MaxBalanced = 1000

// BalanceLeaders returns leadership to preferred leaders, the first replicas, where they are in
// sync. Brokers that return after an outage lead nothing until then.
//
// It moves at most [MaxBalanced] leaders. Call it again if it moves that many.
func BalanceLeaders(v *View) Result {
	return Result{Records: v.electPreferred(func(int32) bool { return true })}
}

// preferLeaders returns a plan that gives some brokers all the leadership that they are preferred
// for, in steps.
func preferLeaders(of func(broker int32) bool) func(*View) Result {
	return func(v *View) Result {
		r := Result{Records: v.electPreferred(of)}
		if len(r.Records) == MaxBalanced {
			r.Rest = preferLeaders(of)
		}
		return r
	}
}

func (v *View) electPreferred(of func(broker int32) bool) []records.Record {
	e := elector{view: v}
	v.Image.EachUnpreferred(image.Place{}, func(t *image.Topic, id int32, p *image.Partition) bool {
		if p.HasLeader() && !p.InISR(p.Preferred()) || !of(p.Preferred()) {
			return true // a quick check, because an outage can leave a million such partitions
		}
		if e.topic != t {
			e.setTopic(t)
		}
		e.elect(id, p)
		return len(e.recs) < MaxBalanced
	})
	return e.recs
}
