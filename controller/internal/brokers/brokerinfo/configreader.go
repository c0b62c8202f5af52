package brokerinfo

// This file asks brokers for all their configs, when a person wants to see them. ConfigCache does not suit that: it has
// only a few keys, and its answers may be a minute old.

import (
	"context"
	"maps"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/internal/brokers/scheduler"
	"yakt/controller/report"
	"yakt/wire/minrate"
)

// minAnswerLifetime is how long further readers get the same answer, so that they cannot flood a broker with requests.
const minAnswerLifetime = time.Second

// ConfigReader shares one request to each broker among its callers. Any goroutine may use it.
type ConfigReader struct {
	// Ask sends DescribeConfigs for some configs of a broker. Without names, it asks for all.
	Ask func(ctx context.Context, b *image.Broker, names []string) ([]kmsg.DescribeConfigsResponseResourceConfig, error)

	// mu guards requests.
	mu       sync.Mutex
	requests map[process]*configsRequest
}

// configsRequest is one request to a broker.
type configsRequest struct {
	// ofCluster and ofBroker have the dynamic configs that were stored when it was sent.
	ofCluster, ofBroker map[string]string
	// readersWaitUntil is when readers go on without the answer.
	readersWaitUntil time.Time

	// done is closed once the fields below are set.
	done    chan struct{}
	configs []kmsg.DescribeConfigsResponseResourceConfig
	err     error
	expires time.Time
}

// Read asks some brokers at once, and waits at most readerWait for them. It leaves out those that are fenced, or have no process.
func (r *ConfigReader) Read(ctx context.Context, runner Runner, img *image.Image, brokers []int32) report.ConfigAnswers {
	r.forgetExpired()
	requests := map[int32]*configsRequest{}
	for _, id := range brokers {
		b, registered := img.Broker(id)
		if !registered || b.Fenced || b.Manual() {
			continue
		}
		request, isNew := r.requestFor(img, b)
		if isNew {
			runner.Go(func() { r.send(runner.Context(), b, request) })
		}
		requests[id] = request
	}

	answers := report.ConfigAnswers{Configs: map[int32][]kmsg.DescribeConfigsResponseResourceConfig{}, Failures: map[int32]string{}}
	for id, request := range requests {
		ended := awaitUntil(ctx, request.done, request.readersWaitUntil)
		switch {
		case !ended:
			answers.Failures[id] = noAnswerInTime
		case request.err != nil:
			answers.Failures[id] = request.err.Error()
		default:
			answers.Configs[id] = request.configs
		}
	}
	return answers
}

func (r *ConfigReader) forgetExpired() {
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.requests, func(_ process, request *configsRequest) bool {
		return scheduler.IsClosed(request.done) && time.Now().After(request.expires)
	})
}

// requestFor returns the request whose answer a reader gets. If it is new, the caller must send it.
func (r *ConfigReader) requestFor(img *image.Image, b *image.Broker) (_ *configsRequest, isNew bool) {
	ofCluster := maps.Collect(img.Configs(image.ConfigBroker, ""))
	ofBroker := maps.Collect(img.Configs(image.ConfigBroker, strconv.Itoa(int(b.ID))))
	key := process{b.ID, b.Epoch}

	r.mu.Lock()
	defer r.mu.Unlock()

	// An operator who has just changed a config must not get the answer from before the change.
	shared := r.requests[key]
	if shared != nil && maps.Equal(shared.ofCluster, ofCluster) && maps.Equal(shared.ofBroker, ofBroker) {
		return shared, false
	}

	if r.requests == nil {
		r.requests = map[process]*configsRequest{}
	}
	r.requests[key] = &configsRequest{
		ofCluster:        ofCluster,
		ofBroker:         ofBroker,
		readersWaitUntil: time.Now().Add(readerWait),
		done:             make(chan struct{}),
	}
	return r.requests[key], true
}

// send asks a broker, and stores the outcome in the request.
func (r *ConfigReader) send(ctx context.Context, b *image.Broker, request *configsRequest) {
	defer close(request.done)
	ctx, cancel := minrate.WithTimeout(ctx, describeTimeout)
	defer cancel()

	began := time.Now()
	request.configs, request.err = r.Ask(ctx, b, nil)

	// A slow answer is kept for longer. Its readers have left, and the next one would otherwise wait in vain again.
	request.expires = time.Now().Add(max(minAnswerLifetime, time.Since(began)))
}
