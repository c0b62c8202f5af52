package plan

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"unicode"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/configs"
	"yakt/controller/image"
	"yakt/controller/internal/goals"
	"yakt/controller/internal/shell"
	"yakt/records"
)

// Manual operations serve people and scripts over HTTP. Kafka's protocol lacks them: register a
// broker without a process, fence a broker, assign producer ids to a broker. They obey the same
// rules and write the same records as Kafka's requests.
//
// A manually registered broker has a zero incarnation id ([image.Broker.Manual]). It sends no
// heartbeats, so no session times it out. Its state changes only through manual operations, or when
// a process registers under its id.
//
// The caller needs permission to alter the cluster, or the topic that gets a partition.
//
// Only a process itself reports that it is ready to be unfenced and which directories it has. No
// manual operation can do that for it.

// ManualResponse is the response to a manual operation.
type ManualResponse struct {
	Refusal *Refusal // nil: success
	Offset  int64    // end offset of the first image that includes the change

	BrokerEpoch      int64 // of the broker that was registered or changed
	TopicID          records.UUID
	PartitionID      int32 // of the new partition
	ProducerIDStart  int64
	ProducerIDLength int32

	// Rest plans the next step if the changes do not fit into one operation, as [Result.Rest] does.
	Rest func(*View) (ManualResponse, Result)
}

// refuseManual returns the response and the result of a refused manual operation.
func refuseManual(r *Refusal) (ManualResponse, Result) {
	return ManualResponse{Refusal: r}, Result{Refusal: r}
}

// UnregisterManually removes a broker from the cluster, as [UnregisterBroker] does. If the changes
// do not fit into one operation, it fences the broker first.
func UnregisterManually(v *View, broker int32) (ManualResponse, Result) {
	if denied := v.needs(access.Alter, access.Cluster); denied != nil {
		return refuseManual(denied)
	}
	req := kmsg.NewPtrUnregisterBrokerRequest()
	req.BrokerID = broker
	result := UnregisterBroker(v, req)
	b, ok := v.Image.Broker(broker)
	if ok && !b.Fenced && result.Refusal != nil && result.Refusal.Err == kerr.PolicyViolation {
		recs, _ := v.fence(b, image.Place{})
		rest := func(v *View) (ManualResponse, Result) { return UnregisterManually(v, broker) }
		return ManualResponse{Rest: rest}, Result{Records: recs}
	}
	return ManualResponse{Refusal: result.Refusal}, result
}

// AllocateProducerIDsFor assigns the next block of producer ids to a broker, as
// [AllocateProducerIDs] does. The caller need not know the broker's epoch.
func AllocateProducerIDsFor(v *View, broker int32) (ManualResponse, Result) {
	if denied := v.needs(access.Alter, access.Cluster); denied != nil {
		return refuseManual(denied)
	}
	b, err := v.registeredBroker(broker)
	if err != nil {
		return refuseManual(err)
	}
	resp := kmsg.NewPtrAllocateProducerIDsResponse()
	result := v.assignProducerIDBlock(resp, b.ID, b.Epoch)
	return ManualResponse{
		Refusal:          result.Refusal,
		BrokerEpoch:      b.Epoch,
		ProducerIDStart:  resp.ProducerIDStart,
		ProducerIDLength: resp.ProducerIDLen,
	}, result
}

// registeredBroker returns the broker with this id, or a refusal.
func (v *View) registeredBroker(broker int32) (*image.Broker, *Refusal) {
	b, ok := v.Image.Broker(broker)
	if !ok {
		return nil, refuse(kerr.BrokerIDNotRegistered, "Broker %d is not registered; check the id.", broker)
	}
	return b, nil
}

// NewPartition describes the next partition of a topic.
type NewPartition struct {
	TopicName   string       // "": find the topic by id
	TopicID     records.UUID // zero: find the topic by name
	PartitionID *int32       // the id that the caller expects; nil: any
	Replicas    []int32      // nil: the controller chooses them
}

// CreatePartition adds one partition to a topic, by the rules of [CreatePartitions].
func CreatePartition(v *View, p NewPartition) (ManualResponse, Result) {
	if p.TopicName != "" { // checked first, so that the answer does not tell whether the topic exists
		if denied := v.needs(access.Alter, access.Topic(p.TopicName)); denied != nil {
			return refuseManual(denied)
		}
	}
	topic, err := v.findTopic(p.TopicName, p.TopicID)
	if err == nil {
		err = v.needs(access.Alter, access.Topic(topic.Name))
	}
	if err != nil {
		return refuseManual(err)
	}
	next := int32(topic.NumPartitions())
	if p.PartitionID != nil && *p.PartitionID != next {
		return refuseManual(refuse(kerr.InvalidUpdateVersion,
			"The next partition of topic %q is %d, not %d; correct the number or omit it.",
			topic.Name, next, *p.PartitionID))
	}
	t := kmsg.NewCreatePartitionsRequestTopic()
	t.Topic = topic.Name
	t.Count = next + 1
	if p.Replicas != nil {
		t.Assignment = []kmsg.CreatePartitionsRequestTopicAssignment{{Replicas: p.Replicas}}
	}
	quota := v.newMutationQuota(true)
	recs, err := v.growTopic(&t, quota, v.newPartitionLimits())
	if err != nil {
		return refuseManual(err)
	}
	return ManualResponse{TopicID: topic.ID, PartitionID: next}, Result{Records: recs, Bucket: quota.finishBucket()}
}

// findTopic returns the topic with this name, this id, or both.
func (v *View) findTopic(name string, id records.UUID) (*image.Topic, *Refusal) {
	switch {
	case name == "" && id == records.ZeroUUID:
		return nil, refuse(kerr.InvalidRequest, "The request names no topic; add its name or its id.")
	case id == records.ZeroUUID:
		t, ok := v.Image.TopicByName(name)
		if !ok {
			return nil, unknownTopic(name)
		}
		return t, nil
	}
	t, ok := v.Image.Topic(id)
	switch {
	case !ok:
		return nil, unknownTopicID(id)
	case name != "" && name != t.Name:
		return nil, refuse(kerr.InconsistentTopicID,
			"Topic id %v belongs to %s, not to %s; send only one of name and id.",
			id, configs.Quote(t.Name), configs.Quote(name))
	}
	return t, nil
}

// ManualBroker describes a broker without a process.
type ManualBroker struct {
	BrokerID         int32
	Host             string
	Port             uint16
	SecurityProtocol int16 // an index of [SecurityProtocols]
	Rack             *string
}

// SecurityProtocols are the names of the security protocols, by their number in records. By
// default, Kafka names a listener after its protocol.
var SecurityProtocols = [...]string{"PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"}

// RegisterManually registers a broker without a process and unfences it at once.
//
// A repeated registration with other values assigns a new epoch. The broker then leaves its ISRs,
// like a restarted process, but keeps its directories. A repeated registration with the same values
// changes nothing, unless the broker is fenced or shutting down.
func RegisterManually(v *View, m ManualBroker) (ManualResponse, Result) {
	if denied := v.needs(access.Alter, access.Cluster); denied != nil {
		return refuseManual(denied)
	}
	old, known := v.Image.Broker(m.BrokerID)
	reg, err := v.manualRegistration(m, old)
	if err != nil {
		return refuseManual(err)
	}
	if known && old.Manual() && old.Active() && sameRegistration(old, reg) {
		return ManualResponse{BrokerEpoch: old.Epoch}, Result{}
	}
	var result Result
	if known {
		var left *image.Place
		result.Records, left = v.removeIncarnation(m.BrokerID, old.Manual(), image.Place{})
		if left != nil {
			rest := func(v *View) (ManualResponse, Result) { return RegisterManually(v, m) }
			return ManualResponse{Rest: rest}, result
		}
		result.Session = endSession(old)
	}
	result.Records = v.appendElectionsAfter(append(result.Records, reg))
	return ManualResponse{BrokerEpoch: reg.BrokerEpoch}, result
}

// manualRegistration returns the record that registers the broker. old is the present registration
// or nil.
func (v *View) manualRegistration(m ManualBroker, old *image.Broker) (*records.RegisterBroker, *Refusal) {
	if err := v.checkManualBroker(m, old); err != nil {
		return nil, err
	}
	listener := records.Endpoint{
		Name: SecurityProtocols[m.SecurityProtocol], Host: m.Host, Port: m.Port, SecurityProtocol: m.SecurityProtocol,
	}
	reg := &records.RegisterBroker{
		BrokerID:    m.BrokerID,
		BrokerEpoch: v.NextOffset,
		EndPoints:   []records.Endpoint{listener},
		Features:    records.SupportedFeatures(),
		Rack:        m.Rack,
	}
	if old != nil && old.Manual() && v.level().HasDirectories() {
		reg.LogDirs = old.LogDirs
	}
	return reg, nil
}

// checkManualBroker refuses an invalid description of a broker, or the id of a running process.
func (v *View) checkManualBroker(m ManualBroker, old *image.Broker) *Refusal {
	blank := func(r rune) bool { return unicode.IsSpace(r) || unicode.IsControl(r) }
	switch {
	case m.BrokerID < 0:
		return refuse(kerr.InvalidRegistration, "%d is not a broker id; use 0 or more.", m.BrokerID)
	case v.isController(m.BrokerID):
		return refuse(kerr.InvalidRegistration, "Id %d belongs to a controller; use another id.", m.BrokerID)
	case m.BrokerID == goals.BrokerID && goals.Stored(v.Image):
		return errGoalsID
	case m.SecurityProtocol < 0 || int(m.SecurityProtocol) >= len(SecurityProtocols):
		return refuse(kerr.InvalidRegistration, "There is no security protocol %d; use one of %s.",
			m.SecurityProtocol, strings.Join(SecurityProtocols[:], ", "))
	case m.Host == "" || !storable(m.Host):
		return refuse(kerr.InvalidRegistration, "Broker %d needs a host in UTF-8, of at most %d bytes.",
			m.BrokerID, maxStringBytes)
	case strings.ContainsFunc(m.Host, blank):
		return refuse(kerr.InvalidRegistration,
			"%s cannot be the host of broker %d; remove spaces and control characters.",
			configs.Quote(m.Host), m.BrokerID)
	case !isHost(m.Host):
		return refuse(kerr.InvalidRegistration,
			"%s cannot be the host of broker %d; use a host name or an IP address, without a port or a scheme.",
			configs.Quote(m.Host), m.BrokerID)
	case m.Port == 0:
		return refuse(kerr.InvalidRegistration, "Broker %d needs a port between 1 and 65535.", m.BrokerID)
	case m.Rack != nil && !storable(*m.Rack):
		return refuse(kerr.InvalidRegistration, "The rack of broker %d must be UTF-8 of at most %d bytes.",
			m.BrokerID, maxStringBytes)
	case old != nil && !old.Manual() && (!old.Fenced || v.Sessions.Alive(old.ID, old.Epoch, v.Now)):
		return refuse(kerr.DuplicateBrokerRegistration,
			"Broker %d is a running process; use another id, or stop the process and wait until it is fenced.",
			m.BrokerID)
	}
	return nil
}

// isHost reports whether a text is an IP address, or has only the characters of a host name.
func isHost(text string) bool {
	if strings.HasPrefix(text, "[") && strings.HasSuffix(text, "]") {
		addr, err := netip.ParseAddr(text[1 : len(text)-1])
		return err == nil && addr.Is6()
	}
	_, err := netip.ParseAddr(text)
	return err == nil || !strings.ContainsFunc(text, func(r rune) bool {
		return !unicode.In(r, unicode.Letter, unicode.Mark, unicode.Digit) && !strings.ContainsRune(".-_", r)
	})
}

// sameRegistration reports whether the record repeats the present registration of a manual broker.
func sameRegistration(b *image.Broker, r *records.RegisterBroker) bool {
	sameRack := b.Rack == nil && r.Rack == nil || b.Rack != nil && r.Rack != nil && *b.Rack == *r.Rack
	return sameRack && len(b.EndPoints) == 1 && sameEndpoint(b.EndPoints[0], r.EndPoints[0])
}

func sameEndpoint(a, b records.Endpoint) bool {
	return a.Name == b.Name && a.Host == b.Host && a.Port == b.Port && a.SecurityProtocol == b.SecurityProtocol
}

// RegistrationChange describes a change of a registered broker. Nil fields stay unchanged.
type RegistrationChange struct {
	BrokerID             int32
	Fenced               *bool
	InControlledShutdown *bool
	LogDirs              []records.UUID

	from image.Place // where to continue; earlier steps have changed the partitions before it
}

// ChangeRegistration changes the state of a broker and elects new leaders where necessary.
//
// Parts of the change that are already true write no record. It may also fence a running process,
// but the next heartbeat unfences that again.
func ChangeRegistration(v *View, c RegistrationChange) (ManualResponse, Result) {
	if denied := v.needs(access.Alter, access.Cluster); denied != nil {
		return refuseManual(denied)
	}
	b, err := v.registeredBroker(c.BrokerID)
	if err == nil {
		err = v.checkRegistrationChange(b, c)
	}
	if err != nil {
		return refuseManual(err)
	}
	resp := ManualResponse{BrokerEpoch: b.Epoch}
	recs, left := c.apply(v)
	result := Result{Records: recs}
	if left != nil {
		c.from = *left
		resp.Rest = func(v *View) (ManualResponse, Result) { return ChangeRegistration(v, c) }
	} else if c.Fenced != nil && *c.Fenced {
		result.Session = &SessionChange{BrokerID: b.ID, Epoch: b.Epoch, EndShutdown: true}
	}
	return resp, result
}

// apply returns the records of as many parts as fit into one operation. left is the place where the
// next operation continues, nil at the end.
func (c *RegistrationChange) apply(v *View) (recs []records.Record, left *image.Place) {
	for _, part := range c.parts() {
		w := v.afterRecords(recs)
		b, _ := w.Image.Broker(c.BrokerID)
		more, at := part(w, b)
		if len(recs)+len(more) > maxRecords {
			return recs, &c.from
		}
		if len(recs) == 0 {
			recs = more
		} else {
			recs = append(recs, more...)
		}
		if at != nil {
			return recs, at
		}
	}
	return recs, nil
}

// checkRegistrationChange refuses a change that the broker's kind or state does not allow.
func (v *View) checkRegistrationChange(b *image.Broker, c RegistrationChange) *Refusal {
	const maxDirs = maxRegistrationBytes / 16
	switch {
	case c.Fenced == nil && c.InControlledShutdown == nil && c.LogDirs == nil:
		return refuse(kerr.InvalidRequest,
			"The request changes nothing about broker %d; set fenced, inControlledShutdown or logDirs.", b.ID)
	case c.Fenced != nil && !*c.Fenced && b.Fenced && !b.Manual():
		return refuse(kerr.InvalidRequest,
			"Only the process of broker %d can unfence it; start the process and wait until it has caught up.", b.ID)
	case c.InControlledShutdown != nil && !*c.InControlledShutdown && b.InControlledShutdown:
		return refuse(kerr.InvalidRequest,
			"The shutdown of broker %d cannot be cancelled; register the broker again.", b.ID)
	case c.LogDirs == nil:
		return nil
	case !b.Manual():
		return refuse(kerr.InvalidRequest,
			"The process of broker %d reports its own log directories; change log.dirs in its properties.", b.ID)
	case !v.level().HasDirectories():
		return v.refuseDirectories(kerr.InvalidRequest)
	case len(c.LogDirs) == 0 || len(c.LogDirs) > maxDirs:
		return refuse(kerr.InvalidRequest, "Broker %d cannot have %d log directories; give it 1 to %d.",
			b.ID, len(c.LogDirs), maxDirs)
	}
	return v.checkDirectories(b.ID, c.LogDirs)
}

// registrationPart plans one part of a change. left is the place where the part must continue once
// the records are written, nil at its end.
type registrationPart func(*View, *image.Broker) (recs []records.Record, left *image.Place)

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

// changeFence fences or unfences the broker.
func (c *RegistrationChange) changeFence(v *View, b *image.Broker) (recs []records.Record, left *image.Place) {
	switch {
	case b.Fenced == *c.Fenced:
		return nil, nil
	case *c.Fenced:
		return v.fence(b, c.from)
	}
	unfence := &records.BrokerRegistrationChange{BrokerID: b.ID, BrokerEpoch: b.Epoch, Fenced: -1}
	return v.appendElectionsAfter([]records.Record{unfence}), nil
}

// shutDown starts a controlled shutdown: the broker leaves its ISRs and leads nothing until it
// registers again.
func (c *RegistrationChange) shutDown(v *View, b *image.Broker) (recs []records.Record, left *image.Place) {
	if !b.InControlledShutdown {
		recs = append(recs, controlledShutdownRecord(b))
	}
	return v.appendTransition(recs, maxRecords, brokerLeaving(b.ID), v.partitionsFrom(c.from, b.ID, inSync(b.ID)))
}

// changeDirectories replaces the broker's directories. Replicas in removed directories leave the
// ISRs first. Replicas in restored directories may lead again.
func (c *RegistrationChange) changeDirectories(v *View, b *image.Broker) (recs []records.Record, left *image.Place) {
	if sameDirectories(b.LogDirs, c.LogDirs) {
		return nil, nil
	}
	changed := *b
	changed.LogDirs = c.LogDirs
	removed := func(p *image.Partition) bool {
		dir, ok := p.Directory(b.ID)
		return ok && !changed.HasOnlineDir(dir) && p.InISR(b.ID)
	}
	recs, left = v.appendTransition(nil, maxRecords, brokerLeaving(b.ID), v.partitionsFrom(c.from, b.ID, removed))
	if left != nil || len(recs) == maxRecords {
		return recs, cmp.Or(left, &c.from)
	}
	recs = append(recs, &records.BrokerRegistrationChange{
		BrokerID: b.ID, BrokerEpoch: b.Epoch, LogDirs: slices.Clone(c.LogDirs),
	})
	return v.appendElectionsAfter(recs), nil
}

// appendElectionsAfter appends elections for partitions that can have a leader once recs are written.
// [ElectLeaderless] does those that do not fit.
func (v *View) appendElectionsAfter(recs []records.Record) []records.Record {
	recs, _ = v.afterRecords(recs).appendElectionStep(recs, noTransition, image.Place{})
	return recs
}

// RetireBroker is [UnregisterManually] for a broker that the cluster can do without. Its process
// must have ended, and each of its partitions needs another replica that is in sync and serves.
// Without one, even a replica that is out of sync may be the best copy that is left.
func RetireBroker(v *View, broker int32) (ManualResponse, Result) {
	if denied := v.needs(access.Alter, access.Cluster); denied != nil {
		return refuseManual(denied)
	}
	b, err := v.registeredBroker(broker)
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
		serves[b.ID] = b.ID != broker && b.Active() && v.doubtWeight(b.ID) == 0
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

// TopicChange is the request of [ChangeTopic].
type TopicChange struct {
	Name          string
	Configs       map[string]*string // to set; nil deletes a config
	NumPartitions *int32             // afterwards; nil: as many as before
}

// ChangeTopic changes configs like [IncrementalAlterConfigs] and adds partitions like
// [CreatePartitions], with the permissions of both. Unlike two requests, it does all or nothing. It
// accepts the present number of partitions, so a caller may repeat it.
func ChangeTopic(v *View, c TopicChange) (ManualResponse, Result) {
	topic, refused := v.topicToChange(c)
	if refused != nil {
		return refuseManual(refused)
	}
	recs, refused := v.changeTopicConfigs(c)
	if refused != nil {
		return refuseManual(refused)
	}
	var quota *mutationQuota
	if c.NumPartitions != nil && int(*c.NumPartitions) != topic.NumPartitions() {
		if excess := checkNewPartitions(int64(*c.NumPartitions) - int64(topic.NumPartitions())); excess != nil {
			return refuseManual(excess)
		}
		quota = v.newMutationQuota(true)
		grown := kmsg.CreatePartitionsRequestTopic{Topic: c.Name, Count: *c.NumPartitions}
		added, refused := v.growTopic(&grown, quota, v.newPartitionLimits())
		if refused != nil {
			return refuseManual(refused)
		}
		recs = append(recs, added...)
	}
	if excess := checkRecordCount(recs); excess != nil {
		return refuseManual(excess)
	}
	return ManualResponse{TopicID: topic.ID}, Result{Records: recs, Bucket: quota.finishBucket()}
}

// topicToChange checks the permissions first, so that a refusal does not tell whether the topic
// exists. A change without partitions counts as one of configs, even if it has none.
func (v *View) topicToChange(c TopicChange) (*image.Topic, *Refusal) {
	var denied *Refusal
	if c.NumPartitions != nil {
		denied = v.needs(access.Alter, access.Topic(c.Name))
	}
	if denied == nil && (len(c.Configs) > 0 || c.NumPartitions == nil) {
		denied = v.needs(access.AlterConfigs, access.Topic(c.Name))
	}
	if denied != nil {
		return nil, denied
	}
	return v.findTopic(c.Name, records.ZeroUUID)
}

// changeTopicConfigs returns the records for the configs of a change.
func (v *View) changeTopicConfigs(c TopicChange) ([]records.Record, *Refusal) {
	if len(c.Configs) == 0 {
		return nil, nil
	}
	var changes []configChange
	for _, key := range slices.Sorted(maps.Keys(c.Configs)) {
		// Kafka's request deletes a misspelled config without a word, and the intended one stays.
		_, known := configs.TopicWith(v.Settings.Properties, key)
		if _, set := v.Image.Config(image.ConfigTopic, c.Name, key); !known && !set {
			return nil, unknownTopicConfig(key)
		}
		changes = append(changes, configChange{key, c.Configs[key]})
	}
	answers, recs := v.alterConfigs([]configResource{{image.ConfigTopic, c.Name}},
		func(int) ([]configChange, *Refusal) { return changes, nil })
	return recs, answers[0].refusal
}
