package httpapi

// This file has the fields that include=sizes adds to topics, partitions and brokers.

import (
	"cmp"
	"net/http"
	"slices"
	"time"

	"yakt/controller/image"
	"yakt/controller/report"
	"yakt/httpapi/api"
)

// bytesField returns the field for a size that may be report.UnknownBytes.
func bytesField(bytes int64) *api.NumberOrNull {
	if bytes == report.UnknownBytes {
		return new(api.NumberOrNull)
	}
	return new(&bytes)
}

func toSize(size report.Size) api.Size {
	return api.Size{SizeBytes: bytesField(size.OneCopy), DiskBytes: bytesField(size.AllReplicas)}
}

var unknownSize = report.Size{OneCopy: report.UnknownBytes, AllReplicas: report.UnknownBytes}

// shownSizes has the sizes for one response. It is nil if the caller has not asked for any, and then yields no fields.
type shownSizes struct {
	*report.Sizes
	// whyNone is set if this server cannot ask brokers at all.
	whyNone string
}

// askSizes returns recent sizes. If topic is not nil, they are from after its creation, and may count only its replicas.
func (s *Server) askSizes(r *http.Request, topic *image.Topic) *shownSizes {
	if s.config.Admin == nil {
		return &shownSizes{Sizes: new(report.Sizes), whyNone: shadowAsksNoBroker}
	}
	return &shownSizes{Sizes: s.config.Admin.ReplicaSizes(r.Context(), topic)}
}

// askBrokerSize returns recent sizes that have only the bytes on one broker.
func (s *Server) askBrokerSize(r *http.Request, broker int32) *shownSizes {
	if s.config.Admin == nil {
		return s.askSizes(r, nil)
	}
	return &shownSizes{Sizes: s.config.Admin.BrokerSize(r.Context(), broker)}
}

// total returns the size of a topic. It is unknown if the topic has gained partitions since the brokers were asked.
func (s *shownSizes) total(t *image.Topic) report.Size {
	topic, measured := s.Topics[t.ID]
	if !measured || len(topic.Partitions) != t.NumPartitions() {
		return unknownSize
	}
	return topic.Total
}

func (s *shownSizes) ofTopic(t *image.Topic) api.Size {
	if s == nil {
		return api.Size{}
	}
	return toSize(s.total(t))
}

func (s *shownSizes) ofPartition(t *image.Topic, id int32) api.Size {
	if s == nil {
		return api.Size{}
	}
	partitions := s.Topics[t.ID].Partitions
	if int(id) >= len(partitions) {
		return toSize(unknownSize)
	}
	return toSize(partitions[id])
}

func (s *shownSizes) ofBroker(id int32) *api.NumberOrNull {
	if s == nil {
		return nil
	}
	bytes, known := s.Brokers[id]
	if !known {
		return bytesField(report.UnknownBytes)
	}
	return bytesField(bytes)
}

// originForTopics describes the sizes of a response with some topics.
func (s *shownSizes) originForTopics(img *image.Image, topics ...*image.Topic) api.SizesOrigin {
	if s == nil {
		return api.SizesOrigin{}
	}
	incomplete := slices.DeleteFunc(slices.Clone(topics), func(t *image.Topic) bool {
		total := s.total(t)
		return total.OneCopy != report.UnknownBytes && total.AllReplicas != report.UnknownBytes
	})

	origin := s.originForBrokers(img, brokersOf(incomplete...))
	if len(incomplete) > 0 && origin.WhySizesUnknown == "" {
		origin.WhySizesUnknown = "The brokers have not reported all replicas yet, as when a topic was just created, recreated or changed."
	}
	return origin
}

// originForBrokers describes the sizes of a response that depends on some brokers.
func (s *shownSizes) originForBrokers(img *image.Image, brokers []int32) api.SizesOrigin {
	if s == nil {
		return api.SizesOrigin{}
	}
	origin := api.SizesOrigin{SizesAgeMs: new(api.NumberOrNull)}
	if !s.CollectedAt.IsZero() {
		*origin.SizesAgeMs = new(max(time.Since(s.CollectedAt).Milliseconds(), 0))
	}

	silent := slices.DeleteFunc(slices.Clone(brokers), func(id int32) bool {
		_, answered := s.Brokers[id]
		return answered
	})
	if len(silent) > 0 {
		origin.WhySizesUnknown = cmp.Or(s.whyNone, whyNoAnswers(img, silent, s.Failures))
	}
	return origin
}
