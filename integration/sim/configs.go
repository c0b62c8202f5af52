package sim

import (
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
)

const (
	minISR          = "min.insync.replicas"
	uncleanElection = "unclean.leader.election.enable"
	retention       = "retention.ms"
	brokerRetention = "log.retention.ms"

	// invalidRetention is a value of retention.ms that the controller must refuse.
	invalidRetention = "soon"
)

// uncleanClient is the suffix of client ids that ask for unclean elections.
const uncleanClient = "-unclean"

// setting is a config key and its new value. A nil value deletes the key.
type setting struct {
	key   string
	value *string
}

// randomSettings draws configs for a topic or for brokers.
func (a *admin) randomSettings(kind int8) []setting {
	w := a.w
	last := retention
	if kind == image.ConfigBroker {
		last = brokerRetention
	}
	var out []setting
	for _, key := range []string{minISR, uncleanElection, last} {
		if w.chance(0.5) {
			continue
		}
		var v string
		switch key {
		case minISR:
			v = strconv.Itoa(1 + w.rand.IntN(3))
		case uncleanElection:
			v = strconv.FormatBool(w.chance(0.3))
		default:
			v = strconv.Itoa((1 + w.rand.IntN(5)) * 3_600_000)
			if kind == image.ConfigTopic && w.chance(0.1) {
				v = invalidRetention
			}
		}
		s := setting{key: key, value: &v}
		if w.chance(0.3) {
			s.value = nil
		}
		out = append(out, s)
	}
	return out
}

// alterConfigs changes the configs of a topic, a broker or all brokers, with either of Kafka's two
// requests. The empty name stands for all brokers.
func (a *admin) alterConfigs() func() kmsg.Request {
	w := a.w
	kind, name := image.ConfigTopic, a.randomTopic()
	if w.chance(0.4) {
		kind, name = image.ConfigBroker, ""
		if w.chance(0.6) {
			name = strconv.Itoa(int(w.randomBroker().id))
		}
	}
	settings := a.randomSettings(kind)
	validateOnly := w.chance(0.1)
	if w.chance(0.3) {
		return func() kmsg.Request { return replaceConfigs(kind, name, settings, validateOnly) }
	}
	return func() kmsg.Request { return incrementalAlterConfigs(kind, name, settings, validateOnly) }
}

// incrementalAlterConfigs sets and deletes single keys.
func incrementalAlterConfigs(kind int8, name string, settings []setting, validateOnly bool) kmsg.Request {
	r := kmsg.NewIncrementalAlterConfigsRequestResource()
	r.ResourceType, r.ResourceName = kmsg.ConfigResourceType(kind), name
	for _, s := range settings {
		c := kmsg.NewIncrementalAlterConfigsRequestResourceConfig()
		c.Name, c.Value = s.key, s.value
		if s.value == nil {
			c.Op = kmsg.IncrementalAlterConfigOpDelete
		}
		r.Configs = append(r.Configs, c)
	}
	req := kmsg.NewIncrementalAlterConfigsRequest()
	req.Version, req.ValidateOnly = 1, validateOnly
	req.Resources = []kmsg.IncrementalAlterConfigsRequestResource{r}
	return &req
}

// replaceConfigs replaces all configs. It leaves out deleted keys.
func replaceConfigs(kind int8, name string, settings []setting, validateOnly bool) kmsg.Request {
	r := kmsg.NewAlterConfigsRequestResource()
	r.ResourceType, r.ResourceName = kmsg.ConfigResourceType(kind), name
	for _, s := range settings {
		if s.value == nil {
			continue
		}
		c := kmsg.NewAlterConfigsRequestResourceConfig()
		c.Name, c.Value = s.key, s.value
		r.Configs = append(r.Configs, c)
	}
	req := kmsg.NewAlterConfigsRequest()
	req.Version, req.ValidateOnly = 2, validateOnly
	req.Resources = []kmsg.AlterConfigsRequestResource{r}
	return &req
}

// configChange is the content of either request.
type configChange struct {
	kind         int8
	name         string
	set          map[string]*string // a nil value deletes the key
	replaces     bool               // other keys are deleted
	validateOnly bool
}

// configChangeOf returns the content of a request, or false for a request of another kind.
func configChangeOf(req kmsg.Request) (c configChange, ok bool) {
	c.set = map[string]*string{}
	switch req := req.(type) {
	case *kmsg.IncrementalAlterConfigsRequest:
		r := &req.Resources[0]
		c.kind, c.name, c.validateOnly = int8(r.ResourceType), r.ResourceName, req.ValidateOnly
		for _, s := range r.Configs {
			c.set[s.Name] = s.Value
		}
	case *kmsg.AlterConfigsRequest:
		r := &req.Resources[0]
		c.kind, c.name, c.validateOnly, c.replaces = int8(r.ResourceType), r.ResourceName, req.ValidateOnly, true
		for _, s := range r.Configs {
			c.set[s.Name] = s.Value
		}
	default:
		return c, false
	}
	return c, true
}

// inEffect reports whether the image has the configs of the request.
func (c configChange) inEffect(img *image.Image) bool {
	for key, want := range c.set {
		if got, ok := img.Config(c.kind, c.name, key); ok != (want != nil) || ok && got != *want {
			return false
		}
	}
	return !c.replaces || img.NumConfigs(c.kind, c.name) == len(c.set)
}

// invalid reports whether the controller must refuse the change. With eligible leader replicas,
// only all brokers together have min.insync.replicas, and it cannot be deleted.
func (c configChange) invalid(img *image.Image) bool {
	if v := c.set[retention]; v != nil && *v == invalidRetention {
		return true
	}
	value, named := c.set[minISR]
	_, exists := img.Config(c.kind, c.name, minISR)
	deleted := named && value == nil || c.replaces && !named && exists
	return c.kind == image.ConfigBroker && img.ELREnabled() && (deleted || named && c.name != "")
}

func (c configChange) String() string {
	verb := "alter"
	if c.replaces {
		verb = "replace"
	}
	s := fmt.Sprintf("%s configs of %q, type %d, validate only %v:", verb, c.name, c.kind, c.validateOnly)
	for _, key := range slices.Sorted(maps.Keys(c.set)) {
		if v := c.set[key]; v != nil {
			s += fmt.Sprintf(" %s=%s", key, *v)
		} else {
			s += " -" + key
		}
	}
	return s
}
