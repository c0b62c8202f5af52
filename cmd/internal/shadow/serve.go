package shadow

import (
	"context"
	"encoding/json"
	"errors"
	"runtime/debug"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/observe/metrics"
	"yakt/cmd/internal/observe/monitor"
	"yakt/cmd/internal/shadow/judge"
	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/controller/plan"
	"yakt/controller/query"
	"yakt/httpapi"
	"yakt/httpapi/health"
	"yakt/wire"
)

// shutdownTimeout is how long the requests in progress may delay the end.
const shutdownTimeout = time.Second

// serve answers HTTP requests, and runs the health checks for the metrics, until ctx ends.
func (s *shadow) serve(ctx context.Context) {
	onPanic := func(request, _, host string, value any) {
		s.Logger.Error("request panicked", "request", request, "host", host, "err", value, "stack", string(debug.Stack()))
	}

	var server *httpapi.Server
	checks := monitor.New(monitor.Config{
		Report: func(ctx context.Context) (health.Report, error) {
			facts, err := s.facts(ctx)
			return server.Health(ctx, facts), err
		},
		Logger:  s.Logger,
		OnPanic: onPanic,
	})
	server = httpapi.New(httpapi.Config{
		NodeID:     noNode,
		ClusterID:  s.ClusterID,
		Controller: reader{shadow: s},
		Shadow:     &httpapi.Shadow{Report: s.reportJSON, StopFacts: s.stopFacts, Tokens: s.tokens},
		Ready:      s.ready,
		Starting:   s.starting,
		Facts:      s.facts,
		HostNames:  s.HostNames,
		History:    s.history,
		Metrics:    metrics.HealthHandler(checks.Latest, prometheus.CollectorFunc(s.collect)),
		Logger:     s.Logger,
		OnPanic:    onPanic,
	})

	mux := wire.NewMux(s.Listener, wire.MuxConfig{TLS: s.TLS, Logger: s.Logger})
	defer mux.Close()
	mux.Kafka().Close()
	mux.Raft().Close()

	var parts sync.WaitGroup
	defer parts.Wait()
	parts.Go(func() {
		if err := server.Serve(mux.HTTP()); err != nil {
			s.Logger.Error("cannot serve HTTP", "err", err)
		}
	})
	select {
	case <-s.started:
		checks.Run(ctx)
	case <-ctx.Done():
	}

	grace, cancel := context.WithTimeout(context.Background(), shutdownTimeout)
	defer cancel()
	_ = server.Shutdown(grace) // An error only says that it has closed connections.
}

// starting returns the reason why the shadow has not caught up yet, and nil from then on. Until then its metadata is of the past.
func (s *shadow) starting() error {
	select {
	case <-s.started:
		return nil
	default:
		return s.ready()
	}
}

func (s *shadow) reportJSON() json.RawMessage {
	report := s.report()
	current := s.lastLeader()
	facts := health.Facts{SuccessorElections: current.elections()}
	facts.LeaderID = current.Leader
	report.Guarantee = facts.GuaranteeOutlook(s.Image())
	if !current.isYAKt {
		report.Defaults = plan.DefaultFactorOutlook(s.Image(), current.properties)
	}

	text, _ := json.Marshal(report) // Plain data cannot fail to encode.
	return text
}

// reader is the httpapi.Reader of a shadow.
type reader struct {
	shadow *shadow
}

func (r reader) Image() *image.Image { return r.shadow.Image() }

func (r reader) Leader() (id, epoch int32) {
	current := r.shadow.ready() == nil
	r.shadow.mu.Lock()
	defer r.shadow.mu.Unlock()
	if !current {
		return noNode, r.shadow.leader.Epoch
	}
	return r.shadow.leader.Leader, r.shadow.leader.Epoch
}

func (r reader) Handle(_ context.Context, _ access.Caller, request kmsg.Request) (kmsg.Response, error) {
	authorizer, _ := access.New("", "") // Without one, no ACLs are listed. Empty settings are valid.
	q := &query.Context{Caller: access.Caller{Internal: true}, Authorizer: authorizer, Image: r.Image()}
	switch req := request.(type) {
	case *kmsg.DescribeACLsRequest:
		return query.DescribeACLs(q, req), nil
	case *kmsg.DescribeClientQuotasRequest:
		return query.DescribeClientQuotas(q, req), nil
	}
	return nil, errors.ErrUnsupported
}

var (
	decisionsMetric = prometheus.NewDesc("yakt_shadow_decisions_total",
		"Decisions of Apache's controllers that a shadow has seen. The verdict is same, differs-by-design, differs or not-judged.", []string{"kind", "verdict"}, nil)
	missedMetric = prometheus.NewDesc("yakt_shadow_missed_records_total",
		"Metadata records that a shadow has missed or skipped.", nil, nil)
	offsetMetric = prometheus.NewDesc("yakt_shadow_offset",
		"Offset after the last record that a shadow has processed.", nil, nil)
)

// collect sends the metrics of the comparison. Each series exists from the start, so that its first increase shows.
func (s *shadow) collect(out chan<- prometheus.Metric) {
	report := s.report()
	for _, kind := range judge.Kinds() {
		c := report.Kinds[kind]
		counts := map[judge.Result]int64{judge.Same: c.Same, judge.ByDesign: c.ByDesign, judge.Differs: c.Differs, judge.NotJudged: c.NotJudged}
		for result, n := range counts {
			out <- prometheus.MustNewConstMetric(decisionsMetric, prometheus.CounterValue, float64(n), string(kind), string(result))
		}
	}
	out <- prometheus.MustNewConstMetric(missedMetric, prometheus.CounterValue, float64(report.Missed))
	out <- prometheus.MustNewConstMetric(offsetMetric, prometheus.GaugeValue, float64(report.To))
}
