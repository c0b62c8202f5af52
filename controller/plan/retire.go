package plan

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/controller/internal/shell"
)

// RetireBroker is [UnregisterManually] for a broker that the cluster can do without. Its process
// must have ended, and each of its partitions needs another replica that is in sync and serves.
// Without one, even a replica that is out of sync may be the best copy that is left.
func RetireBroker(v *View, broker int32) (ManualResponse, Result) {
	if denied := v.needs(access.Alter, access.Cluster); denied != nil {
		return refuseManual(denied)
	}
	b, err := v.registered(broker)
	switch {
	case err != nil && v.isController(broker):
		err = refuse(err.Err, "Node %d is a controller; remove it with `yakt quorum remove %[1]d`.", broker)
	case err != nil:
	case !b.Manual() && (!b.Fenced || v.Sessions.Alive(b.ID, b.Epoch, v.Now)):
		stop := "stop it"
		if replicas, _ := v.Image.NumReplicas(b.ID); replicas > 0 {
			stop = fmt.Sprintf("empty it with `yakt drain %d`, stop it", b.ID)
		}
		err = refuse(kerr.PolicyViolation, "Broker %d is running, or its session has not ended yet; "+
			"%s, and repeat this once it has been silent for %v.", b.ID, stop, v.Settings.SessionTimeout)
	default:
		err = v.checkOtherCopies(b.ID)
	}
	if err != nil {
		return refuseManual(err)
	}
	return UnregisterManually(v, broker)
}

// checkOtherCopies refuses if a partition of the broker has no other in-sync replica that serves.
func (v *View) checkOtherCopies(broker int32) *Refusal {
	serves := map[int32]bool{}
	for b := range v.Image.Brokers() {
		serves[b.ID] = b.ID != broker && b.Active() && v.doubts(b.ID) == 0
	}
	count, example, topic := 0, "", "TOPIC"
	v.Image.EachPartition(func(t *image.Topic, id int32, p *image.Partition) bool {
		if !slices.Contains(p.Replicas, broker) || slices.ContainsFunc(p.ISR, func(id int32) bool { return serves[id] }) {
			return true
		}
		count++
		if example == "" && v.allowed(access.Describe, access.Topic(t.Name)) {
			example, topic = fmt.Sprintf(", such as %s-%d", t.Name, id), t.Name
		}
		return true
	})
	if count == 0 {
		return nil
	}
	return refuse(kerr.PolicyViolation, "Broker %d may have the only good copy of %s%s: no other replica is in sync "+
		"and serves. Start the brokers that `%s` names, then move the partitions with "+
		"`yakt drain %[1]d`. If the data is lost for good, run `%[5]s`, or delete the topic.",
		broker, amount(count, "partition"), example,
		shell.Command("why", []string{topic}), shell.Command("elect", []string{topic}, "--unclean"))
}
