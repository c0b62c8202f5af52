package guarantee

// This file judges all topics within a pass over the partitions that its caller makes anyway. A pass of its own would cost
// about as much as all health checks together.

import "yakt/controller/image"

// A Scan collects the partitions of one topic after another.
type Scan struct {
	*Judge
	// visit gets the answer for each topic.
	visit func(*image.Topic, Answer)

	// The following belong to the current topic.
	topic     *image.Topic
	configs   Configs
	placement Placement
}

// NewScan begins a scan.
func NewScan(j *Judge, visit func(*image.Topic, Answer)) *Scan { return &Scan{Judge: j, visit: visit} }

// Enter makes a topic the current one, unless it is already, and returns its configs.
func (s *Scan) Enter(topic *image.Topic) Configs {
	if topic != s.topic {
		s.moveTo(topic)
	}
	return s.configs
}

func (s *Scan) moveTo(topic *image.Topic) {
	s.End()
	s.topic = topic
	s.configs = s.configsOf(topic)
	s.placement = s.emptyPlacement(topic)
}

// Add adds a partition of the current topic.
func (s *Scan) Add(placement Placement) { s.placement.add(placement) }

// End passes on the answer for the current topic.
func (s *Scan) End() {
	if s.topic != nil {
		s.visit(s.topic, s.decide(s.configs, s.placement))
	}
	s.topic = nil
}
