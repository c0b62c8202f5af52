package metrics

// This file has the ways to put a value on the page. Apache's controllers publish their metrics over JMX, and the
// dashboards for them use one of two schemes of names; see docs/reference/metrics.md:
//
//   - the rules that Strimzi gives to Prometheus's JMX exporter, as in kafka_server_raftmetrics_high_watermark
//   - Strimzi's own metrics reporter, as in kafka_server_raft_metrics_high_watermark
//
// Where the two differ, a method here writes its value under both names. The labels of each method are pairs of a
// name and a value.

import (
	"maps"
	"math"
	"slices"
	"strings"

	dto "github.com/prometheus/client_model/go"

	"yakt/records/histogram"
)

// YAKt's histograms count times in microseconds, and sizes in bytes.
const (
	// millisPerMicro is the factor that turns such a time into milliseconds.
	millisPerMicro = 1e-3
	// microsPerSecond is the divisor that turns such a time into seconds.
	microsPerSecond = 1e6
	// unscaled is the factor for values that are shown as they are counted.
	unscaled = 1
)

// The buckets of a standard histogram end at powers of two of microseconds.
const (
	// firstBucketPower lets the first bucket end at 64 µs.
	firstBucketPower = 6
	// lastBucketPower lets the last bucket end at 17 s.
	lastBucketPower = 24
)

// quantiles are those of Kafka's histograms.
var quantiles = []float64{0.5, 0.75, 0.95, 0.98, 0.99, 0.999}

// page collects the series of one scrape.
type page struct {
	// families has the series by the name of their metric.
	families map[string]*dto.MetricFamily
}

func newPage() *page { return &page{families: map[string]*dto.MetricFamily{}} }

// all returns the families in no order.
func (p *page) all() []*dto.MetricFamily { return slices.Collect(maps.Values(p.families)) }

// byName orders families by their names.
func byName(a, b *dto.MetricFamily) int { return strings.Compare(a.GetName(), b.GetName()) }

// add adds one series. The first series with a name sets the type and the help of its family.
func (p *page) add(kind dto.MetricType, name, help string, series *dto.Metric, labels []string) {
	family := p.families[name]
	if family == nil {
		family = &dto.MetricFamily{Name: &name, Help: &help, Type: &kind}
		p.families[name] = family
	}

	for i := 0; i+1 < len(labels); i += 2 {
		series.Label = append(series.Label, &dto.LabelPair{Name: &labels[i], Value: &labels[i+1]})
	}
	family.Metric = append(family.Metric, series)
}

// gauge adds a value that can rise and fall, under one name.
func (p *page) gauge(name, help string, value float64, labels ...string) {
	p.add(dto.MetricType_GAUGE, name, help, &dto.Metric{Gauge: &dto.Gauge{Value: &value}}, labels)
}

// counter adds a value that only grows, under one name.
func (p *page) counter(name, help string, value float64, labels ...string) {
	p.add(dto.MetricType_COUNTER, name, help, &dto.Metric{Counter: &dto.Counter{Value: &value}}, labels)
}

// untyped adds a value whose name would break the rules for its type. Prometheus reserves the suffix _count, for
// example, so no gauge may have it.
func (p *page) untyped(name, help string, value float64, labels ...string) {
	p.add(dto.MetricType_UNTYPED, name, help, &dto.Metric{Untyped: &dto.Untyped{Value: &value}}, labels)
}

// flag adds a gauge that is 0 or 1.
func (p *page) flag(name, help string, value bool, labels ...string) {
	p.gauge(name, help, indicator(value), labels...)
}

// indicator returns 1 for true, and 0 for false.
func indicator(value bool) float64 {
	if value {
		return 1
	}
	return 0
}

// meter adds the counter behind one of Kafka's rates, whose JMX name ends with PerSec, under both names.
func (p *page) meter(name, help string, value uint64, labels ...string) {
	p.counter(name+"_total", help, float64(value), labels...)
	p.counter(name+"persec_total", help, float64(value), labels...)
}

// ratio adds one of Kafka's percentages, which are really between 0 and 1, under both names.
func (p *page) ratio(name, help string, value float64, labels ...string) {
	p.gauge(name+"_percent", help, value, labels...)
	p.gauge(name+"percent", help, value, labels...)
}

// summary adds one of Kafka's histograms. The quantiles cover only the values since baseline, but the count and the
// sum cover all. scale is the factor that converts the values into the unit of the name.
func (p *page) summary(name, help string, all, baseline histogram.Values, scale float64, labels ...string) {
	sum := float64(all.Sum) * scale
	summary := &dto.Summary{SampleCount: &all.Count, SampleSum: &sum}
	for i, value := range all.Since(baseline).Quantiles(quantiles...) {
		scaled := value * scale
		summary.Quantile = append(summary.Quantile, &dto.Quantile{Quantile: &quantiles[i], Value: &scaled})
	}

	p.add(dto.MetricType_SUMMARY, name, help, &dto.Metric{Summary: summary}, labels)
	p.counter(name+"_count_total", help+" This is the sample count.", float64(all.Count), labels...)
}

// raft adds an attribute of Kafka's raft metrics, such as high-watermark, under both names.
func (p *page) raft(attribute, help string, value float64) {
	attribute = strings.ReplaceAll(attribute, "-", "_")
	p.gauge("kafka_server_raftmetrics_"+attribute, help, value)
	p.gauge("kafka_server_raft_metrics_"+attribute, help, value)
}

// meanAndMax adds the mean and the maximum of recent times as raft metrics, in milliseconds. help is the rest of a
// sentence, which is put after "The mean " and after "The longest ".
func (p *page) meanAndMax(attribute, help string, recent histogram.Values) {
	longest := recent.Max() * millisPerMicro
	p.raft(attribute+"-avg", "The mean "+help, recent.Mean()*millisPerMicro)
	p.raft(attribute+"-max", "The longest "+help, longest)

	// Strimzi's rules make a counter of a maximum.
	counterName := "kafka_server_raftmetrics_" + strings.ReplaceAll(attribute, "-", "_") + "_max_total"
	p.counter(counterName, "The longest "+help+" Treat it as a gauge: it can fall.", longest)
}

// prefixes has the beginning of the names in a group of metrics, in each of the two schemes. They may be equal.
type prefixes struct {
	reporter string
	jmx      string
}

// traffic adds a count of connections, requests or bytes under both names, and its rate. baseline is the count of
// some seconds ago.
func (p *page) traffic(
	group prefixes, attribute, help string, count, baseline uint64, seconds float64, labels ...string,
) {
	p.counter(group.jmx+attribute+"_total", help, float64(count), labels...)
	p.gauge(group.reporter+attribute, help, float64(count), labels...)

	rate := perSecond(count, baseline, seconds)
	rateHelp := help + " This is the rate per second."
	p.gauge(group.reporter+attribute+"_rate", rateHelp, rate, labels...)
	if group.jmx != group.reporter { // A page must not have the same series twice.
		p.gauge(group.jmx+attribute+"_rate", rateHelp, rate, labels...)
	}
}

// histogram adds times as a standard histogram of Prometheus, in seconds. YAKt's own metrics use this form.
func (p *page) histogram(name, help string, times histogram.Values, labels ...string) {
	sum := float64(times.Sum) / microsPerSecond
	standard := &dto.Histogram{SampleCount: &times.Count, SampleSum: &sum}
	for power := firstBucketPower; power <= lastBucketPower; power++ {
		count := times.Below(power)
		bound := math.Ldexp(1, power) / microsPerSecond // This is 2^power µs.
		standard.Bucket = append(standard.Bucket, &dto.Bucket{CumulativeCount: &count, UpperBound: &bound})
	}
	p.add(dto.MetricType_HISTOGRAM, name, help, &dto.Metric{Histogram: standard}, labels)
}

// perSecond returns how fast a counter has grown since it had the value baseline, some seconds ago.
func perSecond(count, baseline uint64, seconds float64) float64 {
	if count < baseline || seconds <= 0 {
		return 0
	}
	return float64(count-baseline) / seconds
}
