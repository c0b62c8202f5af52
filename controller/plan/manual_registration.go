package plan

// This file registers a broker that has no process. It is one of the manual operations (manual.go), which people and
// scripts ask for over HTTP.
//
// A manually registered broker has a zero incarnation id ([image.Broker.Manual]). It sends no heartbeats, so no session
// times it out. Its state changes only through manual operations, or when a process registers under its id.

import (
	"net/netip"
	"strings"
	"unicode"

	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/controller/access"
	"yakt/controller/configs"
	"yakt/controller/image"
	"yakt/records"
)

// ManualBroker describes a broker without a process. It has one listener.
type ManualBroker struct {
	BrokerID int32
	Host     string
	Port     uint16
	// SecurityProtocol is an index of [SecurityProtocols].
	SecurityProtocol int16
	// Rack is nil if the broker has none.
	Rack *string
}

// SecurityProtocols are the names of the security protocols, by their number in records. By
// default, Kafka names a listener after its protocol.
var SecurityProtocols = [...]string{"PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"}

// OperationName implements Operation.
func (ManualBroker) OperationName() string { return "RegisterManually" }

// Plan registers a broker without a process and unfences it at once.
//
// A repeated registration with other values assigns a new epoch. The broker then leaves its sets of in-sync replicas,
// like a restarted process, but keeps its directories. A repeated registration with the same values changes nothing,
// unless the broker is fenced or shutting down.
func (m ManualBroker) Plan(v *View) (ManualResponse, Result) {
	if denied := v.needs(access.Alter, access.Cluster); denied != nil {
		return refuseManual(denied)
	}
	old, known := v.Image.Broker(m.BrokerID)
	if refusal := v.checkManualBroker(m, old); refusal != nil {
		return refuseManual(refusal)
	}

	registration := v.manualRegistration(m, old)
	if known && changesNoRegistration(old, registration) {
		return ManualResponse{BrokerEpoch: old.Epoch}, Result{}
	}

	var recs []records.Record
	var session *SessionChange
	if known {
		// Nothing shows that an earlier process has stopped cleanly. Only a manual broker counts as if it had.
		clean := old.Manual()
		var next *image.Place
		recs, next = v.inLongSteps().removeIncarnation(m.BrokerID, clean, image.Place{})
		if next != nil {
			rest := m.Plan
			return ManualResponse{Rest: rest}, Result{Records: recs}
		}
		session = endSession(old)
	}

	recs = append(recs, registration)
	recs = v.appendElectionsAfter(recs) // The broker is unfenced, so it may lead partitions that have no leader.
	return ManualResponse{BrokerEpoch: registration.BrokerEpoch}, Result{Records: recs, Session: session}
}

// manualRegistration returns the record that registers a valid broker. old is the present registration or nil.
func (v *View) manualRegistration(m ManualBroker, old *image.Broker) *records.RegisterBroker {
	listener := records.Endpoint{
		Name: SecurityProtocols[m.SecurityProtocol], Host: m.Host, Port: m.Port, SecurityProtocol: m.SecurityProtocol,
	}
	registration := &records.RegisterBroker{
		BrokerID:    m.BrokerID,
		BrokerEpoch: v.NextOffset,
		EndPoints:   []records.Endpoint{listener},
		Features:    records.SupportedFeatures(),
		Rack:        m.Rack,
	}

	wasManual := old != nil && old.Manual()
	if wasManual && v.level().HasDirectories() {
		registration.LogDirs = old.LogDirs
	}
	return registration
}

// changesNoRegistration reports whether the record only repeats the registration of a manual broker that is neither
// fenced nor shutting down.
func changesNoRegistration(old *image.Broker, r *records.RegisterBroker) bool {
	if !old.Manual() || !old.Active() {
		return false
	}
	sameListener := len(old.EndPoints) == 1 && sameEndpoint(old.EndPoints[0], r.EndPoints[0])
	return sameListener && sameBrokerRack(old.Rack, r.Rack)
}

// sameBrokerRack reports whether two racks are both missing, or have the same name.
func sameBrokerRack(a, b *string) bool {
	if a == nil || b == nil {
		return a == nil && b == nil
	}
	return *a == *b
}

// checkManualBroker refuses an invalid description of a broker, or the id of a running process. old is the present
// registration or nil.
func (v *View) checkManualBroker(m ManualBroker, old *image.Broker) *Refusal {
	switch {
	case m.BrokerID < 0:
		return refuse(kerr.InvalidRegistration, "%d is not a broker id; use 0 or more.", m.BrokerID)
	case v.isController(m.BrokerID):
		return refuse(kerr.InvalidRegistration, "Id %d belongs to a controller; use another id.", m.BrokerID)
	case v.isReservedID(m.BrokerID):
		return errGoalsID
	}

	if refusal := checkManualListener(m); refusal != nil {
		return refusal
	}
	if m.Rack != nil && !storable(*m.Rack) {
		return refuse(kerr.InvalidRegistration, "The rack of broker %d must be UTF-8 of at most %d bytes.",
			m.BrokerID, maxStringBytes)
	}

	if old != nil && v.mayBeRunning(old) {
		return refuse(kerr.DuplicateBrokerRegistration,
			"Id %d is in use by a running broker; use another id, or stop that broker and wait until it is fenced.",
			m.BrokerID)
	}
	return nil
}

// checkManualListener refuses an invalid security protocol, host or port.
func checkManualListener(m ManualBroker) *Refusal {
	isBlank := func(r rune) bool { return unicode.IsSpace(r) || unicode.IsControl(r) }
	switch {
	case m.SecurityProtocol < 0 || int(m.SecurityProtocol) >= len(SecurityProtocols):
		return refuse(kerr.InvalidRegistration, "There is no security protocol %d; use one of %s.",
			m.SecurityProtocol, strings.Join(SecurityProtocols[:], ", "))
	case m.Host == "" || !storable(m.Host):
		return refuse(kerr.InvalidRegistration, "Broker %d needs a host in UTF-8, of at most %d bytes.",
			m.BrokerID, maxStringBytes)
	case strings.ContainsFunc(m.Host, isBlank):
		return refuse(kerr.InvalidRegistration,
			"%s cannot be the host of broker %d; remove spaces and control characters.",
			configs.Quote(m.Host), m.BrokerID)
	case !isHost(m.Host):
		return refuse(kerr.InvalidRegistration,
			"%s cannot be the host of broker %d; use a host name or an IP address, without a port or a scheme.",
			configs.Quote(m.Host), m.BrokerID)
	case m.Port == 0:
		return refuse(kerr.InvalidRegistration, "Broker %d needs a port between 1 and 65535.", m.BrokerID)
	}
	return nil
}

// isHost reports whether a text is an IP address, or has only the characters of a host name. An IPv6 address may be in
// brackets.
func isHost(text string) bool {
	inBrackets := strings.HasPrefix(text, "[") && strings.HasSuffix(text, "]")
	if inBrackets {
		addr, err := netip.ParseAddr(text[1 : len(text)-1])
		return err == nil && addr.Is6()
	}
	if _, err := netip.ParseAddr(text); err == nil {
		return true
	}

	for _, r := range text {
		allowed := unicode.In(r, unicode.Letter, unicode.Mark, unicode.Digit) || strings.ContainsRune(".-_", r)
		if !allowed {
			return false
		}
	}
	return true
}
