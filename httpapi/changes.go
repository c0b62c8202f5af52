package httpapi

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
	"yakt/records"
)

// changeJSON is one committed record.
type changeJSON struct {
	Offset    int64           `json:"offset"`
	Timestamp int64           `json:"timestamp"`
	Type      string          `json:"type"`
	Version   int16           `json:"version"`
	Data      json.RawMessage `json:"data"`
}

// clientChangeJSON is a change for clients. A record about a broker comes with the present state of
// that broker, or null if clients cannot use it. A record that only unfences a broker would not be
// enough for a client that has not seen the registration. The state may be newer than the record.
// The records in between follow, so a client that reads all changes ends with the right state.
type clientChangeJSON struct {
	changeJSON
	Broker json.RawMessage `json:"broker,omitempty"`
}

// changesJSON is what writeChanges streams.
type changesJSON[Image, Change any] struct {
	ClusterID    string      `json:"clusterId"`
	ControllerID int32       `json:"controllerId"`
	Epoch        int32       `json:"epoch"`
	Voters       []voterJSON `json:"voters"`
	Full         *Image      `json:"full" doc:"The whole state, if the log lacks some of the changes."`
	Changes      []Change    `json:"changes"`
	Timestamp    int64       `json:"timestamp" doc:"The time for the next request."`
	More         bool        `json:"more" doc:"Further changes are ready."`
}

type (
	brokerChangesJSON changesJSON[metadataJSON, changeJSON]
	clientChangesJSON changesJSON[clientImageJSON, clientChangeJSON]
)

// clientImageJSON is what writeClientImage streams.
type clientImageJSON struct {
	positionJSON
	Brokers []brokerJSON `json:"brokers"`
	Topics  []topicJSON  `json:"topics"`
}

// brokerMgmt returns all changes after a time, or the whole image if the log no longer has them.
func (s *Server) brokerMgmt(w http.ResponseWriter, r *http.Request) error {
	return s.writeChanges(w, r, s.writeImage, func(o *objectWriter, all iter.Seq[controller.Change], _ *image.Image) {
		writeList(o, "changes", mapped(all, toChange))
	})
}

// clientMgmt returns the changes of topics, partitions and unfenced brokers after a time.
func (s *Server) clientMgmt(w http.ResponseWriter, r *http.Request) error {
	return s.writeChanges(w, r, s.writeClientImage, func(o *objectWriter, all iter.Seq[controller.Change], now *image.Image) {
		shown := filtered(all, concernsClients)
		writeList(o, "changes", mapped(shown, func(c controller.Change) clientChangeJSON { return toClientChange(c, now) }))
	})
}

// writeChanges writes the response of both routes. The leader and the voters are not records of the
// metadata. So each response starts with their present state.
func (s *Server) writeChanges(w http.ResponseWriter, r *http.Request, full func(*objectWriter, *image.Image, viewer),
	changes func(*objectWriter, iter.Seq[controller.Change], *image.Image)) error {
	c, err := s.changesSince(r)
	if err != nil {
		return err
	}
	visible := s.viewerOf(r)
	now := s.config.Controller.Image() // newer than the changes, so it contains them
	leader, epoch := s.leaderOf(now)
	stream(w, func(o *objectWriter) {
		o.field("clusterId", s.config.ClusterID)
		o.field("controllerId", leader)
		o.field("epoch", epoch)
		writeList(o, "voters", votersOf(now))
		if c.Image == nil {
			o.field("full", nil)
		} else {
			o.object("full", func(o *objectWriter) { full(o, c.Image, visible) })
		}
		changes(o, filtered(s.readableChanges(o, &c), visible.seesChange), now)
		o.field("timestamp", c.Next)
		o.field("more", c.More)
	})
	return nil
}

// readableChanges returns the changes up to the first error, which ends the response. If a new snapshot
// has replaced the rest of the log, the response is complete up to its last change. The next one
// then has the whole image.
func (s *Server) readableChanges(o *objectWriter, changes *controller.Changes) iter.Seq[controller.Change] {
	return func(yield func(controller.Change) bool) {
		last := changes.Since
		for c, err := range changes.All {
			if errors.Is(err, controller.ErrCompacted) {
				changes.Next = last
				changes.More = true
				return
			}
			if err != nil {
				s.config.Logger.Warn("cannot read the log for an HTTP response", "err", err)
				o.err = err
				return
			}
			last = c.Timestamp
			if !yield(c) {
				return
			}
		}
	}
}

// writeClientImage writes the part of the image that clients need.
func (s *Server) writeClientImage(o *objectWriter, img *image.Image, visible viewer) {
	s.writePosition(o, img)
	writeList(o, "brokers", mapped(filtered(img.Brokers(), usableByClients), toBroker))
	writeList(o, "topics", mapped(visible.visibleTopics(img.Topics()), streamedTopic))
}

// usableByClients reports whether clients can use a broker.
func usableByClients(b *image.Broker) bool { return !b.Fenced }

func toChange(c controller.Change) changeJSON {
	data, err := records.AppendJSON(nil, query.WithoutSecrets(c.Record), c.Version)
	if err != nil {
		panic(err) // the log contains it in this version
	}
	return changeJSON{c.Offset, c.Timestamp, c.Record.APIKey().String(), c.Version, data}
}

func toClientChange(c controller.Change, now *image.Image) clientChangeJSON {
	change := clientChangeJSON{changeJSON: toChange(c)}
	if id, ok := changedBroker(c.Record); ok {
		change.Broker = json.RawMessage("null")
		if b, ok := now.Broker(id); ok && usableByClients(b) {
			change.Broker = mustEncode(toBroker(b))
		}
	}
	return change
}

// concernsClients reports whether a change is one of a topic, a partition or a broker.
func concernsClients(c controller.Change) bool {
	switch c.Record.(type) {
	case *records.Topic, *records.RemoveTopic, *records.Partition, *records.PartitionChange, *records.ClearELR:
		return true
	}
	_, ok := changedBroker(c.Record)
	return ok
}

// changedBroker returns the broker whose state a record changes.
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

// changesSince returns the changes after the timestamp in the path.
func (s *Server) changesSince(r *http.Request) (controller.Changes, error) {
	since, p := parseTimestamp(pathParameter(r, "timestamp"))
	if p != nil {
		return controller.Changes{}, p
	}
	limit := controller.MaxChanges
	if query := r.URL.Query(); query.Has("limit") {
		n, err := parseIntIn(query.Get("limit"), 1, controller.MaxChanges)
		if err != nil {
			return controller.Changes{}, badRequest("The parameter limit must be an integer from 1 to %d, not %s.",
				controller.MaxChanges, quoted(query.Get("limit")))
		}
		limit = n
	}
	return s.config.Controller.ChangesSince(r.Context(), since, limit)
}

// parseTimestamp returns milliseconds since 1970. text contains them, or a time as in RFC 3339.
func parseTimestamp(text string) (int64, *problem) {
	if ms, err := strconv.ParseInt(text, 10, 64); err == nil && ms >= 0 {
		return ms, nil
	}
	if at, err := time.Parse(time.RFC3339, text); err == nil && at.UnixMilli() >= 0 {
		return at.UnixMilli(), nil
	}
	return 0, badRequest(
		"%s is not a timestamp; use milliseconds since 1970 or a time such as 2026-07-01T12:00:00Z.", quoted(text))
}
