package plan

import "yakt/controller/image"

// MaxBalanced is the number of leaders that one [BalanceLeaders] moves. Apache Kafka has the same
// limit, because each move interrupts producers.
const MaxBalanced = 1000

// BalanceLeaders returns leadership to preferred leaders, the first replicas, where they are in
// sync. Brokers that return after an outage lead nothing until then.
//
// It moves at most [MaxBalanced] leaders. Call it again if it moves that many.
func BalanceLeaders(v *View) Result {
	e := elector{view: v}
	v.Image.EachUnpreferred(image.Place{}, func(t *image.Topic, id int32, p *image.Partition) bool {
		if p.HasLeader() && !p.InISR(p.Preferred()) {
			return true // a quick check, because an outage can leave a million such partitions
		}
		if e.topic != t {
			e.setTopic(t)
		}
		e.elect(id, p)
		return len(e.recs) < MaxBalanced
	})
	return Result{Records: e.recs}
}
