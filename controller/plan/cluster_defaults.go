package plan

// This file has the default min.insync.replicas, which puts a new topic within the guarantee together with the factor of
// topic_defaultfactor.go. It applies only where the user has set nothing. config_minisrholds.go keeps it from stopping the writes to
// a partition that moves.

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/controller/configs"
	"yakt/controller/image"
	"yakt/controller/internal/rules/dummies"
	"yakt/controller/internal/rules/minisr"
	"yakt/records"
)

// safeMinISR is the lowest min.insync.replicas with which a second replica has each acknowledged message.
const safeMinISR = 2

// FirstMinISR returns the min.insync.replicas that a new cluster with eligible leader replicas (ELR, KIP-966) stores for all brokers.
func (s *Settings) FirstMinISR() int {
	if s.MinISRUnset {
		return safeMinISR
	}
	return int(s.MinISR)
}

// firstMinISRRecords returns the records that store FirstMinISR.
func (s *Settings) firstMinISRRecords() []records.Record {
	if s.MinISRUnset {
		return automaticMinISRRecords(s.FirstMinISR())
	}
	return []records.Record{clusterMinISRRecord(s.FirstMinISR())}
}

// automaticMinISRRecords returns the records that store a value for all brokers, and that nobody has chosen it.
func automaticMinISRRecords(value int) []records.Record {
	return []records.Record{clusterMinISRRecord(value), minisr.MarkAutomatic(value)}
}

func clusterMinISRRecord(value int) *records.Config {
	return setConfig(image.ConfigBroker, "", configs.MinISR, strconv.Itoa(value))
}

// MinISRInFile returns the min.insync.replicas that a broker's file sets explicitly, or 0. known is false while the broker may yet tell.
type MinISRInFile func(*image.Broker) (value int, known bool)

// WantedMinISR returns the min.insync.replicas that should replace the one for all brokers, or 0. As long as nobody has chosen
// one, that is the value which the files of all real brokers set. If they disagree, it is at least the safe one.
func WantedMinISR(img *image.Image, inFile MinISRInFile) int {
	automatic := minisr.Automatic(img)
	if automatic == 0 {
		return 0
	}

	var values []int
	allAreKnown := true
	for b := range img.Brokers() {
		if b.Manual() {
			continue // It has no file.
		}
		value, known := inFile(b)
		if !known {
			// This is no disagreement. A higher value after each restart or failover would stop the writes that the files allow.
			allAreKnown = false
		} else if !slices.Contains(values, value) {
			values = append(values, value)
		}
	}

	noneDisagrees := len(values) == 0 || slices.Equal(values, []int{automatic})
	allAgree := allAreKnown && len(values) == 1 && values[0] > 0
	switch {
	case noneDisagrees:
		return 0
	case allAgree:
		return values[0]
	case automatic < safeMinISR:
		return safeMinISR
	}
	return 0
}

// DueMinISR is WantedMinISR, but returns 0 while a lower value has to wait.
func DueMinISR(img *image.Image, inFile MinISRInFile) int {
	wanted := WantedMinISR(img, inFile)
	falls := wanted > 0 && wanted < minisr.OfCluster(img)
	if falls && anyPartitionReliesOnELR(img) {
		return 0
	}
	return wanted
}

// anyPartitionReliesOnELR reports whether a partition is offline, or has fewer replicas in sync than its minimum. Its ELR then
// names replicas that may have the only other copy of acknowledged messages, and a new value for all brokers clears each ELR.
func anyPartitionReliesOnELR(img *image.Image) (found bool) {
	ofCluster := minisr.OfCluster(img)
	img.EachPartition(func(t *image.Topic, _ int32, p *image.Partition) bool {
		lacksReplica := len(p.ISR) < len(p.Replicas)
		found = !p.HasLeader() || (lacksReplica && len(p.ISR) < cmp.Or(minisr.OfTopic(img, t.Name), ofCluster))
		return !found
	})
	return found
}

// AdoptMinISR stores DueMinISR. The stored value overrides the files, so the brokers would otherwise acknowledge messages with
// fewer replicas than their operator has asked for, or reject writes that their operator allows. Only the controller calls it.
func AdoptMinISR(v *View, inFile MinISRInFile) Result {
	due := DueMinISR(v.Image, inFile)
	if due == 0 {
		return Result{}
	}

	recs, refused := v.withEffectsOnELR(automaticMinISRRecords(due))
	if refused != nil {
		return Result{Refusal: refused}
	}

	// A higher value must not stop the writes to partitions that are moving already. The holds that a lower one makes
	// needless may be too many for one operation, so they are left to ReleaseMinISRHolds.
	after := v.afterRecords(recs)
	isHeld := func(t *image.Topic) bool { return minisr.Held(after.Image, t) > 0 }
	holds, refused := after.updateHolds(after.Image, slices.DeleteFunc(slices.Collect(after.Image.Topics()), isHeld))
	if refused != nil {
		return Result{Refusal: refused}
	}
	return Result{Records: append(recs, holds...)}
}

// minISRRecordsForELR returns the records that give all brokers the one min.insync.replicas which ELR needs. It overrides their
// own values, so a guess could let them acknowledge messages with fewer replicas than before, or stop their writes.
func (v *View) minISRRecordsForELR() ([]records.Record, *Refusal) {
	_, isStored := v.Image.Config(image.ConfigBroker, "", configs.MinISR)
	inEffect := v.minISRInEffect()

	switch {
	case inEffect > 0 && inEffect != minisr.OfCluster(v.Image):
		return []records.Record{clusterMinISRRecord(inEffect)}, nil
	case isStored:
		return nil, nil
	case !v.Settings.MinISRUnset || v.Image.NumBrokers() == 0:
		return v.Settings.firstMinISRRecords(), nil
	}
	return nil, refuse(kerr.InvalidUpdateVersion,
		"Eligible leader replicas need one %s for all brokers, but the brokers' values differ or are unknown; "+
			"first store one with `yakt brokers alter --all --set min.insync.replicas=N --yes`.", configs.MinISR)
}

// minISRInEffect returns the value that all brokers are known to apply to a topic which sets none, or 0. Dummy brokers count only
// in a cluster without real ones, and this node's setting stands in for their files.
func (v *View) minISRInEffect() int {
	resolver := minisr.Resolver{Image: v.Image, Static: v.StaticMinISR}
	_, hasReal := dummies.FirstReal(v.Image)
	if !hasReal {
		resolver.Static = func(int32) int { return int(v.Settings.MinISR) }
	}

	common := 0
	for b := range v.Image.Brokers() {
		if hasReal && b.Manual() {
			continue
		}
		value, known := resolver.Broker(b.ID)
		if !known || (common != 0 && value != common) {
			return 0
		}
		common = value
	}
	return common
}

// recordMinISRChoice returns the record that hands a min.insync.replicas from the controller to the user, if some changes of a
// resource name it. Even the present value is a choice, which the controller must not change later.
func (v *View) recordMinISRChoice(resource configResource, changes []configChange) []records.Record {
	if !slices.ContainsFunc(changes, func(c configChange) bool { return c.key == configs.MinISR }) {
		return nil
	}

	ofAllBrokers := resource == configResource{kind: image.ConfigBroker}
	if ofAllBrokers && minisr.Automatic(v.Image) > 0 {
		return []records.Record{minisr.MarkAutomatic(0)}
	}
	if t := v.heldTopic(resource); t != nil {
		return []records.Record{minisr.MarkHeld(t.ID, 0)}
	}
	return nil
}
