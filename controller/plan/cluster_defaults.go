package plan

// This file has the defaults that put a new topic within the guarantee. They apply only where the user has set
// nothing. config_minisrholds.go keeps the default min.insync.replicas from stopping the writes to a partition that moves.

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/controller/configs"
	"yakt/controller/image"
	"yakt/controller/internal/rules/dummies"
	"yakt/controller/internal/rules/minisr"
	"yakt/records"
)

const (
	// safeMinISR is the lowest min.insync.replicas with which a second replica has each acknowledged message.
	safeMinISR = 2
	// SafeReplicationFactor is the lowest one with which a partition still has safeMinISR while a broker is down.
	SafeReplicationFactor = safeMinISR + 1
)

// chooseDefaultFactor returns the factor of a topic whose request names none, and gives the view a pool that can place it.
func (v *View) chooseDefaultFactor() int {
	if configured := v.Settings.DefaultReplicationFactor; configured > 0 {
		return int(configured)
	}

	// A topic that is created during a restart must not have too few replicas for good. Fenced brokers are in any pool.
	if len(v.currentPool().brokers) < SafeReplicationFactor {
		v.pool = newPlacementPool(v.Image, withStopping)
	}
	return v.currentPool().automaticFactor()
}

// automaticFactor returns the default factor if the user has set none.
func (pool *placementPool) automaticFactor() int {
	return max(min(SafeReplicationFactor, len(pool.brokers)), 1) // Without any broker, the placement refuses the topic.
}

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

// HigherMinISRInFiles returns the min.insync.replicas that should replace the one for all brokers, or 0. That is a higher value on
// which the files of all real brokers agree, as long as nobody has chosen one. static is as View.StaticMinISR.
func HigherMinISRInFiles(img *image.Image, static func(broker int32) int) int {
	automatic := minisr.Automatic(img)
	if automatic == 0 || static == nil {
		return 0
	}

	agreed := 0
	for b := range img.Brokers() {
		if b.Manual() {
			continue // It has no file.
		}
		inFile := static(b.ID)
		if inFile <= automatic || (agreed != 0 && inFile != agreed) {
			return 0
		}
		agreed = inFile
	}
	return agreed
}

// AdoptMinISR stores HigherMinISRInFiles. The stored value overrides the files, so the brokers would otherwise acknowledge
// messages with fewer replicas than their operator has asked for. Only the controller calls it.
func AdoptMinISR(v *View) Result {
	higher := HigherMinISRInFiles(v.Image, v.StaticMinISR)
	if higher == 0 {
		return Result{}
	}

	recs, refused := v.withEffectsOnELR(automaticMinISRRecords(higher))
	if refused != nil {
		return Result{Refusal: refused}
	}

	// The higher value must not stop the writes to partitions that are moving already.
	after := v.afterRecords(recs)
	holds, refused := after.updateHolds(after.Image, slices.Collect(after.Image.Topics()))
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

// The next part tells an operator before a migration how YAKt's defaults for new topics differ from those of Apache's controller.

// DefaultFactorOutlook says how many replicas new topics will get after a migration. It returns "" if that is one, as before.
// properties are those of the controllers, or nil if they are unknown.
func DefaultFactorOutlook(img *image.Image, properties map[string]string) string {
	const key = "default.replication.factor"
	factor := newPlacementPool(img, withStopping).automaticFactor()
	if factor == 1 || properties[key] != "" {
		return ""
	}

	condition := "The controllers do not set " + key + ". So with YAKt,"
	if properties == nil {
		condition = "Unless the controllers set " + key + ", with YAKt"
	}
	return fmt.Sprintf("%s a new topic that names no replication factor gets %d replicas instead of 1, and needs that much more disk "+
		"space. To keep 1, set %s=1 on the controllers.", condition, factor, key)
}
