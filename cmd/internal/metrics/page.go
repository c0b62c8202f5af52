package metrics

import (
	"maps"
	"math"
	"slices"
	"strings"

	dto "github.com/prometheus/client_model/go"

	"yakt/records/histogram"
)

// page collects the series of one scrape. Most methods write a value under two names, because the
// dashboards for Apache's controllers use two schemes: the rules that Strimzi gives to Prometheus's
// JMX exporter, and Strimzi's own reporter. docs/monitoring.md explains both.
type page struct {
	families map[string]*dto.MetricFamily
}

func newPage() *page { return &page{families: map[string]*dto.MetricFamily{}} }

// all returns the families in no order.
func (p *page) all() []*dto.MetricFamily { return slices.Collect(maps.Values(p.families)) }

func byName(a, b *dto.MetricFamily) int { return strings.Compare(a.GetName(), b.GetName()) }

// add adds one series. The labels are pairs of a name and a value.
func (p *page) add(kind dto.MetricType, name, help string, m *dto.Metric, labels []string) {
	f := p.families[name]
	if f == nil {
		f = &dto.MetricFamily{Name: &name, Help: &help, Type: &kind}
		p.families[name] = f
	}
	for i := 0; i+1 < len(labels); i += 2 {
		m.Label = append(m.Label, &dto.LabelPair{Name: &labels[i], Value: &labels[i+1]})
	}
	f.Metric = append(f.Metric, m)
}

// gauge adds a value that has the same name in both schemes.
func (p *page) gauge(name, help string, value float64, labels ...string) {
	p.add(dto.MetricType_GAUGE, name, help, &dto.Metric{Gauge: &dto.Gauge{Value: &value}}, labels)
}

// counter adds a value that only grows.
func (p *page) counter(name, help string, value float64, labels ...string) {
	p.add(dto.MetricType_COUNTER, name, help, &dto.Metric{Counter: &dto.Counter{Value: &value}}, labels)
}

// untyped adds a value whose name would break the rules for its type, see docs/monitoring.md.
func (p *page) untyped(name, help string, value float64, labels ...string) {
	p.add(dto.MetricType_UNTYPED, name, help, &dto.Metric{Untyped: &dto.Untyped{Value: &value}}, labels)
}

// flag adds a gauge that is 0 or 1.
func (p *page) flag(name, help string, value bool, labels ...string) {
	p.gauge(name, help, indicator(value), labels...)
}

func indicator(value bool) float64 {
	if value {
		return 1
	}
	return 0
}

// meter adds the counter behind one of Kafka's rates, whose JMX name ends with PerSec.
func (p *page) meter(name, help string, value uint64, labels ...string) {
	p.counter(name+"_total", help, float64(value), labels...)
	p.counter(name+"persec_total", help, float64(value), labels...)
}

// ratio adds one of Kafka's percentages, which are ratios between 0 and 1.
func (p *page) ratio(name, help string, value float64, labels ...string) {
	p.gauge(name+"_percent", help, value, labels...)
	p.gauge(name+"percent", help, value, labels...)
}

// quantiles are those of Kafka's histograms.
var quantiles = []float64{0.5, 0.75, 0.95, 0.98, 0.99, 0.999}

// summary adds a histogram in the unit of the name. The quantiles cover the values since
// earlier, count and sum all of them.
func (p *page) summary(name, help string, all, earlier histogram.Values, unit float64, labels ...string) {
	sum := float64(all.Sum) * unit
	s := &dto.Summary{SampleCount: &all.Count, SampleSum: &sum}
	for i, value := range all.Since(earlier).Quantiles(quantiles...) {
		value *= unit
		s.Quantile = append(s.Quantile, &dto.Quantile{Quantile: &quantiles[i], Value: &value})
	}
	p.add(dto.MetricType_SUMMARY, name, help, &dto.Metric{Summary: s}, labels)
	p.counter(name+"_count_total", help+" This is the number of values.", float64(all.Count), labels...)
}

// raft adds an attribute of Kafka's raft metrics, such as high-watermark.
func (p *page) raft(attribute, help string, value float64) {
	attribute = strings.ReplaceAll(attribute, "-", "_")
	p.gauge("kafka_server_raftmetrics_"+attribute, help, value)
	p.gauge("kafka_server_raft_metrics_"+attribute, help, value)
}

// meanAndMax adds the mean and the maximum of recent times. Strimzi's rules make a counter of a maximum.
func (p *page) meanAndMax(attribute, help string, recent histogram.Values) {
	longest := recent.Max() * millisPerMicro
	p.raft(attribute+"-avg", "The mean "+help, recent.Mean()*millisPerMicro)
	p.raft(attribute+"-max", "The longest "+help, longest)
	name := "kafka_server_raftmetrics_" + strings.ReplaceAll(attribute, "-", "_") + "_max_total"
	p.counter(name, "The longest "+help+" It can fall, although it is a counter.", longest)
}

// traffic adds a count of connections, requests or bytes, and its rate. Prefix is the reporter's
// name of a group of metrics, and jmx the name in the other scheme.
func (p *page) traffic(prefix, jmx, attribute, help string, now, earlier uint64, seconds float64, labels ...string) {
	p.counter(jmx+attribute+"_total", help, float64(now), labels...)
	p.gauge(prefix+attribute, help, float64(now), labels...)
	rate, help := perSecond(now, earlier, seconds), help+" This is the rate per second."
	p.gauge(prefix+attribute+"_rate", help, rate, labels...)
	if jmx != prefix {
		p.gauge(jmx+attribute+"_rate", help, rate, labels...)
	}
}

// histogram adds a standard histogram of times in seconds. Its buckets are powers of two.
func (p *page) histogram(name, help string, v histogram.Values, labels ...string) {
	const shortest, longest = 6, 24 // 64 µs and 17 s
	sum := float64(v.Sum) / 1e6
	h := &dto.Histogram{SampleCount: &v.Count, SampleSum: &sum}
	for power := shortest; power <= longest; power++ {
		below, bound := v.Below(power), math.Ldexp(1, power)/1e6
		h.Bucket = append(h.Bucket, &dto.Bucket{CumulativeCount: &below, UpperBound: &bound})
	}
	p.add(dto.MetricType_HISTOGRAM, name, help, &dto.Metric{Histogram: h}, labels)
}

// millisPerMicro converts from the microseconds of our histograms.
const millisPerMicro = 1e-3

// perSecond returns the growth of a counter per second.
func perSecond(now, earlier uint64, seconds float64) float64 {
	if now < earlier || seconds <= 0 {
		return 0
	}
	return float64(now-earlier) / seconds
}
