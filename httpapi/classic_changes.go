package httpapi

// This file lets a script follow the metadata log by polling. It asks for the records after a time, and each response
// names the time for the next request. If the log cannot supply all of those records, the response has the whole state
// (the image) instead. There are two routes:
//
//   - GET /broker_mgmt/{timestamp} has all metadata, as a broker would follow it.
//   - GET /client_mgmt/{timestamp} has only what a client of Kafka needs: topics, partitions and unfenced brokers.

import (
	"encoding/json"
	"errors"
	"iter"
	"net/http"
	"strconv"
	"time"

	"yakt/controller"
	"yakt/controller/image"
	"yakt/controller/query"
	"yakt/httpapi/internal/rest"
	"yakt/records"
)

// changeJSON is one committed record.
type changeJSON struct {
	Offset    int64           `json:"offset" doc:"The record's offset in the metadata log."`
	Timestamp int64           `json:"timestamp" doc:"The time of the record, in milliseconds since 1970."`
	Type      string          `json:"type" doc:"Kafka's name for the type of the record, such as TopicRecord."`
	Version   int16           `json:"version" doc:"The version of that type in which the record was written."`
	Data      json.RawMessage `json:"data" doc:"The fields of the record, as Kafka names them. Default values and secrets are left out."`
}

// clientChangeJSON is a change for clients.
type clientChangeJSON struct {
	changeJSON
	// A record that only unfences a broker would not be enough for a client that has not seen the registration.
	//
	// The state may be newer than the record. The records in between follow, so a client that reads all changes ends
	// with the right state.
	Broker json.RawMessage `json:"broker,omitempty" doc:"For a record about a broker: its current registration, or null if it is fenced or deleted."`
}

// changesJSON describes the response that writeChanges streams, for /openapi.json.
type changesJSON[Image, Change any] struct {
	ClusterID    string      `json:"clusterId"`
	ControllerID int32       `json:"controllerId" doc:"The id of the controller that has written this node's newest record, or -1 if that is unknown."`
	Epoch        int32       `json:"epoch" doc:"The leader epoch of that record. It grows with each election of a controller."`
	Voters       []voterJSON `json:"voters" doc:"The current voters of the quorum."`
	Full         *Image      `json:"full" doc:"All current metadata, if the log no longer has all of the requested changes."`
	Changes      []Change    `json:"changes" doc:"The records after the requested time, in the order of the log. Empty if full is set."`
	Timestamp    int64       `json:"timestamp" doc:"The timestamp to pass in the next request."`
	More         bool        `json:"more" doc:"Whether more changes are available now."`
}

// These describe the responses of the two routes.
type (
	brokerChangesJSON changesJSON[metadataJSON, changeJSON]
	clientChangesJSON changesJSON[clientImageJSON, clientChangeJSON]
)

// clientImageJSON describes the object that writeClientImage streams, for /openapi.json.
type clientImageJSON struct {
	positionJSON
	Brokers []brokerJSON `json:"brokers" doc:"The unfenced brokers, sorted by id."`
	Topics  []topicJSON  `json:"topics" doc:"The topics that the caller may describe, sorted by name."`
}

// changesFormat has the two parts in which the responses of the routes differ.
type changesFormat struct {
	// writeImage writes the fields of the whole state, as far as the viewer may see it.
	writeImage func(o *objectWriter, img *image.Image, v viewer)
	// writeRecords writes the field "changes". The latest image contains all of those changes.
	writeRecords func(o *objectWriter, changes iter.Seq[controller.Change], latest *image.Image)
}

// brokerMgmt answers with all changes after a time, or with the whole image if the log no longer has them.
func (s *Server) brokerMgmt(w http.ResponseWriter, r *http.Request) error {
	return s.writeChanges(w, r, changesFormat{writeImage: s.writeImage, writeRecords: writeAllRecords})
}

// clientMgmt is brokerMgmt for only the topics, the partitions and the unfenced brokers.
func (s *Server) clientMgmt(w http.ResponseWriter, r *http.Request) error {
	return s.writeChanges(w, r, changesFormat{writeImage: s.writeClientImage, writeRecords: writeClientRecords})
}

// writeChanges writes the response of either route.
func (s *Server) writeChanges(w http.ResponseWriter, r *http.Request, format changesFormat) error {
	changes, err := s.changesSince(r)
	if err != nil {
		return err
	}
	v := s.viewerOf(r)
	latest := s.config.Controller.Image() // It is loaded after the changes, so it contains them.
	leader, epoch := s.leaderOf(latest)

	stream(w, func(o *objectWriter) {
		// The leader and the voters are not records of the metadata. So each response starts with their present state.
		o.field("clusterId", s.config.ClusterID)
		o.field("controllerId", leader)
		o.field("epoch", epoch)
		writeList(o, "voters", votersOf(latest))

		if changes.Image == nil {
			o.field("full", nil)
		} else {
			o.object("full", func(o *objectWriter) { format.writeImage(o, changes.Image, v) })
		}

		readable := s.readableChanges(o, &changes)
		format.writeRecords(o, filtered(readable, v.seesChange), latest)

		// These must come after the records, because reading those may correct them.
		o.field("timestamp", changes.Next)
		o.field("more", changes.More)
	})
	return nil
}

// changesSince returns the changes after the timestamp in the path, up to about the limit in the query string.
func (s *Server) changesSince(r *http.Request) (controller.Changes, error) {
	if s.config.Shadow != nil {
		return controller.Changes{}, refusedByShadow("keeps no records")
	}
	since, p := parseTimestamp(pathParameter(r, "timestamp"))
	if p != nil {
		return controller.Changes{}, p
	}
	limit, p := parseChangesLimit(r)
	if p != nil {
		return controller.Changes{}, p
	}
	return s.config.Admin.ChangesSince(r.Context(), since, limit)
}

// originalTimeLayout is how clients of the original YAKt write a time, as in 2026-07-01_12:00:00. It is local time.
const originalTimeLayout = "2006-1-2_15:4:5"

// A number from minSeconds to maxSeconds is plainly a time in seconds, from the year 2001 to 5138. As milliseconds, it would be
// before 1974.
const (
	minSeconds = 1_000_000_000
	maxSeconds = 99_999_999_999
)

// parseTimestamp returns milliseconds since 1970. text contains them, or seconds, or a time as in RFC 3339 or
// originalTimeLayout.
func parseTimestamp(text string) (int64, *rest.Problem) {
	// Python's time.time() has a fraction. The client has not seen the records of exactly that time, so they are included.
	seconds, err := strconv.ParseFloat(text, 64)
	if err == nil && minSeconds <= seconds && seconds <= maxSeconds {
		return int64(seconds*1000) - 1, nil
	}

	milliseconds, err := strconv.ParseInt(text, 10, 64)
	if err == nil && milliseconds >= 0 {
		return milliseconds, nil
	}

	at, err := time.Parse(time.RFC3339, text)
	if err == nil && at.UnixMilli() >= 0 {
		return at.UnixMilli(), nil
	}

	// The original includes the records of exactly that time, whereas the result means "after".
	at, err = time.ParseInLocation(originalTimeLayout, text, time.Local)
	if err == nil {
		return max(at.UnixMilli()-1, 0), nil
	}

	return 0, rest.BadRequest(
		"%s is not a timestamp; use milliseconds or seconds since 1970, or a time such as 2026-07-01T12:00:00Z.", rest.Quoted(text))
}

// parseChangesLimit returns how many changes a request asks for. The default is the most that it may ask for.
func parseChangesLimit(r *http.Request) (int, *rest.Problem) {
	values := r.URL.Query()
	if !values.Has("limit") {
		return controller.MaxChanges, nil
	}

	text := values.Get("limit")
	limit, err := parseIntIn(text, 1, controller.MaxChanges)
	if err != nil {
		return 0, rest.BadRequest("The parameter limit must be an integer from 1 to %d, not %s.",
			controller.MaxChanges, rest.Quoted(text))
	}
	return limit, nil
}

// readableChanges returns the changes up to the first error. They come from the log while the response is written, so
// an error can no longer become its status. The sequence corrects changes.Next and changes.More instead, or fails o.
func (s *Server) readableChanges(o *objectWriter, changes *controller.Changes) iter.Seq[controller.Change] {
	return func(yield func(controller.Change) bool) {
		lastTimestamp := changes.Since
		for change, err := range changes.All {
			// A new snapshot has replaced the rest of the log. The response is complete up to its last change, so the
			// client must go on from there, or it would skip the rest. Its next response then has the whole image.
			if errors.Is(err, controller.ErrCompacted) {
				changes.Next = lastTimestamp
				changes.More = true
				return
			}

			// Any other error breaks the response off, so that the client cannot take it for complete.
			if err != nil {
				s.config.Logger.Warn("cannot read the log for an HTTP response", "err", err)
				o.err = err
				return
			}

			lastTimestamp = change.Timestamp
			if !yield(change) {
				return
			}
		}
	}
}

// writeAllRecords writes the changes of /broker_mgmt.
func writeAllRecords(o *objectWriter, changes iter.Seq[controller.Change], _ *image.Image) {
	writeList(o, "changes", mapped(changes, toChange))
}

// writeClientRecords writes the changes of /client_mgmt.
func writeClientRecords(o *objectWriter, changes iter.Seq[controller.Change], latest *image.Image) {
	forClients := filtered(changes, concernsClients)
	toJSON := func(c controller.Change) clientChangeJSON { return toClientChange(c, latest) }
	writeList(o, "changes", mapped(forClients, toJSON))
}

// writeClientImage writes the part of the image that clients need.
func (s *Server) writeClientImage(o *objectWriter, img *image.Image, v viewer) {
	s.writePosition(o, img)

	brokers := filtered(img.Brokers(), usableByClients)
	writeList(o, "brokers", mapped(brokers, toBroker))

	topics := v.visibleTopics(img.Topics())
	writeList(o, "topics", mapped(topics, streamedTopic))
}

// usableByClients reports whether clients can use a broker.
func usableByClients(b *image.Broker) bool { return !b.Fenced }

// toChange returns a record as JSON, without its secrets.
func toChange(c controller.Change) changeJSON {
	data, err := records.AppendJSON(nil, query.WithoutSecrets(c.Record), c.Version)
	if err != nil {
		panic(err) // This cannot happen, because the log contains the record in this version.
	}
	return changeJSON{
		Offset:    c.Offset,
		Timestamp: c.Timestamp,
		Type:      c.Record.APIKey().String(),
		Version:   c.Version,
		Data:      data,
	}
}

// toClientChange is toChange for clients. A record about a broker gets the state of that broker in the latest image.
func toClientChange(c controller.Change, latest *image.Image) clientChangeJSON {
	change := clientChangeJSON{changeJSON: toChange(c)}
	id, aboutBroker := changedBroker(c.Record)
	if !aboutBroker {
		return change
	}

	broker, registered := latest.Broker(id)
	if registered && usableByClients(broker) {
		change.Broker = rest.MustEncode(toBroker(broker))
	} else {
		change.Broker = json.RawMessage("null")
	}
	return change
}

// concernsClients reports whether a change is one of a topic, a partition or a broker.
func concernsClients(c controller.Change) bool {
	switch c.Record.(type) {
	case *records.Topic, *records.RemoveTopic, *records.Partition, *records.PartitionChange, *records.ClearELR:
		return true
	}
	_, aboutBroker := changedBroker(c.Record)
	return aboutBroker
}

// changedBroker returns the broker whose state a record changes. ok is false if the record is about something else.
func changedBroker(r records.Record) (id int32, ok bool) {
	switch r := r.(type) {
	case *records.RegisterBroker:
		return r.BrokerID, true
	case *records.UnregisterBroker:
		return r.BrokerID, true
	case *records.FenceBroker:
		return r.ID, true
	case *records.UnfenceBroker:
		return r.ID, true
	case *records.BrokerRegistrationChange:
		return r.BrokerID, true
	}
	return 0, false
}
