package plan

// This file fences, unfences or shuts down a registered broker, or replaces its log directories. That is one of the
// manual operations (manual.go), which people and scripts ask for over HTTP. A broker that can no longer lead also
// leaves the sets of in-sync replicas (ISR).
//
// Only a process itself reports that it is ready to be unfenced and which directories it has. No manual operation can
// do that for it. So those two changes are only for a manual broker, which was registered without a process.

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/records"
)

// RegistrationChange describes a change of a registered broker. Nil fields stay unchanged.
type RegistrationChange struct {
	BrokerID             int32
	Fenced               *bool
	InControlledShutdown *bool
	LogDirs              []records.UUID

	// from is the topic and partition where a change in several steps continues. Earlier steps have changed the
	// partitions before it.
	from image.Place
}

// OperationName implements Operation.
func (RegistrationChange) OperationName() string { return "ChangeRegistration" }

// Plan changes the state of a broker and elects new leaders where necessary.
//
// Parts of the change that are already true write no record. It may also fence a running process,
// but the next heartbeat unfences that again.
func (c RegistrationChange) Plan(v *View) (ManualResponse, Result) {
	if denied := v.needs(access.Alter, access.Cluster); denied != nil {
		return refuseManual(denied)
	}
	b, refusal := v.registeredBroker(c.BrokerID)
	if refusal != nil {
		return refuseManual(refusal)
	}
	if refusal := v.checkRegistrationChange(b, c); refusal != nil {
		return refuseManual(refusal)
	}

	recs, next := c.planStep(v)
	if next != nil {
		c.from = *next
		rest := c.Plan
		return ManualResponse{BrokerEpoch: b.Epoch, Rest: rest}, Result{Records: recs}
	}

	// Fencing ends the wait of a controlled shutdown, as it does after a heartbeat.
	result := Result{Records: recs}
	if c.Fenced != nil && *c.Fenced {
		result.Session = &SessionChange{BrokerID: b.ID, Epoch: b.Epoch, EndShutdown: true}
	}
	return ManualResponse{BrokerEpoch: b.Epoch}, result
}

// checkRegistrationChange refuses a change that the broker's kind or state does not allow.
func (v *View) checkRegistrationChange(b *image.Broker, c RegistrationChange) *Refusal {
	isEmpty := c.Fenced == nil && c.InControlledShutdown == nil && c.LogDirs == nil
	unfences := b.Fenced && c.Fenced != nil && !*c.Fenced
	cancelsShutdown := b.InControlledShutdown && c.InControlledShutdown != nil && !*c.InControlledShutdown

	switch {
	case isEmpty:
		return refuse(kerr.InvalidRequest,
			"The request changes nothing about broker %d; set fenced, inControlledShutdown or logDirs.", b.ID)
	case unfences && !b.Manual():
		return refuse(kerr.InvalidRequest,
			"Broker %d is only unfenced by its own heartbeats; start the broker and wait until it has caught up.", b.ID)
	case cancelsShutdown:
		return refuse(kerr.InvalidRequest,
			"The controlled shutdown of broker %d cannot be cancelled; it ends when the broker registers again.", b.ID)
	case c.LogDirs != nil:
		return v.checkManualDirectories(b, c.LogDirs)
	}
	return nil
}

// checkManualDirectories refuses to replace the log directories of a process, and a list that is invalid.
func (v *View) checkManualDirectories(b *image.Broker, dirs []records.UUID) *Refusal {
	switch {
	case !b.Manual():
		return refuse(kerr.InvalidRequest,
			"Broker %d reports its log directories itself; change log.dirs in its properties.", b.ID)
	case !v.level().HasDirectories():
		return v.refuseDirectories(kerr.InvalidRequest)
	case len(dirs) == 0 || len(dirs) > maxDirectoriesInRecord:
		return refuse(kerr.InvalidRequest, "Broker %d cannot have %d log directories; give it 1 to %d.",
			b.ID, len(dirs), maxDirectoriesInRecord)
	}
	return v.checkDirectories(b.ID, dirs)
}

// planStep returns the records of as many parts of the change as fit into one operation. next is the place where the
// following operation continues, or nil at the end.
//
// Each step goes through all parts. Those that an earlier step has finished are already true, and return no records.
func (c *RegistrationChange) planStep(v *View) (recs []records.Record, next *image.Place) {
	for _, part := range c.parts() {
		// A part sees the cluster as the parts before it leave it.
		after := v.afterRecords(recs)
		b, _ := after.Image.Broker(c.BrokerID)
		partRecs, partNext := part(after, b)

		if len(recs)+len(partRecs) > maxRecords {
			return recs, &c.from // The next step plans this part again, from the same place.
		}
		if len(recs) == 0 {
			recs = partRecs // There is no need to copy them.
		} else {
			recs = append(recs, partRecs...)
		}

		if partNext != nil {
			return recs, partNext
		}
	}
	return recs, nil
}

// A registrationPart plans one part of a change. next is the place where the part must continue once
// the records are written, or nil at its end.
type registrationPart func(*View, *image.Broker) (recs []records.Record, next *image.Place)

// parts returns the parts of the change, in their order.
func (c *RegistrationChange) parts() []registrationPart {
	var parts []registrationPart
	if c.LogDirs != nil {
		parts = append(parts, c.changeDirectories)
	}
	if c.InControlledShutdown != nil && *c.InControlledShutdown {
		parts = append(parts, c.shutDown)
	}
	if c.Fenced != nil {
		parts = append(parts, c.changeFence)
	}
	return parts
}

// changeDirectories replaces the broker's directories. Replicas in removed directories leave the
// ISRs first. Replicas in restored directories may lead again.
func (c *RegistrationChange) changeDirectories(v *View, b *image.Broker) (recs []records.Record, next *image.Place) {
	if sameDirectories(b.LogDirs, c.LogDirs) {
		return nil, nil
	}

	changedBroker := *b
	changedBroker.LogDirs = c.LogDirs
	losesDirectory := func(p *image.Partition) bool {
		dir, isReplica := p.Directory(b.ID)
		return isReplica && !changedBroker.HasOnlineDir(dir) && p.InISR(b.ID)
	}
	affected := v.partitionsFrom(c.from, b.ID, losesDirectory)

	recs, next = v.appendTransition(nil, maxRecords, replicasLeaving(b.ID), affected)
	if next != nil {
		return recs, next
	}
	if len(recs) == maxRecords {
		return recs, &c.from // There is no room for the broker's record, so it takes one more step.
	}

	recs = append(recs, &records.BrokerRegistrationChange{
		BrokerID: b.ID, BrokerEpoch: b.Epoch, LogDirs: slices.Clone(c.LogDirs),
	})
	return v.appendElectionsAfter(recs), nil
}

// shutDown starts a controlled shutdown: the broker leaves its ISRs and leads nothing until it
// registers again.
func (c *RegistrationChange) shutDown(v *View, b *image.Broker) (recs []records.Record, next *image.Place) {
	if !b.InControlledShutdown {
		recs = append(recs, controlledShutdownRecord(b))
	}
	affected := v.partitionsFrom(c.from, b.ID, inSync(b.ID))
	return v.appendTransition(recs, maxRecords, brokerLeaving(b.ID), affected)
}

// changeFence fences the broker, or unfences it and lets it lead partitions that have no leader.
func (c *RegistrationChange) changeFence(v *View, b *image.Broker) (recs []records.Record, next *image.Place) {
	wantsFence := *c.Fenced
	if b.Fenced == wantsFence {
		return nil, nil
	}
	if wantsFence {
		return v.fence(b, c.from)
	}
	recs = []records.Record{unfenceRecord(b)}
	return v.appendElectionsAfter(recs), nil
}
