package brokerinfo

// This file asks the brokers for the min.insync.replicas in their own files. It applies unless the metadata has one for the
// topic, the broker or the cluster, and only a cluster with ELR (KIP-966) always has the last. The question needs a permission
// that the other questions do not, so a refusal is no failure of the sizes.

import (
	"context"
	"fmt"
	"time"

	"yakt/controller/image"
	"yakt/controller/internal/goals"
	"yakt/controller/internal/minisr"
)

// minISRAnswer is what one process of a broker has answered. Its file cannot change while it runs.
type minISRAnswer struct {
	// epoch is the broker epoch of the process.
	epoch int64
	value int
	// err is why value is unknown. failures counts such errors in a row, and askedAt is the time of the latest.
	err      error
	failures int
	askedAt  time.Time
}

// askMinISR returns the answer of a broker. It asks only if that process has not answered yet. Each refusal may be a line
// in the broker's log, so the questions back off.
func (c *Collector) askMinISR(ctx context.Context, b *image.Broker, now time.Time) minISRAnswer {
	c.mu.Lock()
	answer, known := c.minISRs[b.ID]
	c.mu.Unlock()

	if !known || answer.epoch != b.Epoch {
		answer = minISRAnswer{epoch: b.Epoch}
	} else {
		backoff := min(time.Second<<min(answer.failures, maxDoublings), MaxDiskBackoff)
		if answer.err == nil || now.Sub(answer.askedAt).Abs() < backoff {
			return answer
		}
	}

	answer.value, answer.err = c.Client.DescribeMinISR(ctx, b)
	answer.askedAt = now
	if answer.err != nil {
		answer.failures++
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	goals.Put(&c.minISRs, b.ID, answer)
	return answer
}

// hasClusterMinISR reports whether the metadata overrides the files of all brokers.
func hasClusterMinISR(img *image.Image) bool { return minisr.OfCluster(img) != 0 }

// MinISR returns the min.insync.replicas in the file of a broker. It returns assumed if the broker has not told it. That
// counts as known only if this controller asks no brokers, and so has to trust its own setting.
func (s *Sizes) MinISR(broker int32, assumed int) (value int, known bool) {
	answer, asked := s.minISRs[broker]
	if asked && answer.err == nil {
		return answer.value, true
	}
	return assumed, s.minISRs == nil
}

// WhyNoMinISR says why the result of MinISR is a guess, as a part of a sentence.
func (s *Sizes) WhyNoMinISR(broker int32) string {
	if err := s.minISRs[broker].err; err != nil {
		return fmt.Sprintf("broker %d does not tell it (%v)", broker, err)
	}
	return fmt.Sprintf("broker %d has not been asked for it", broker)
}
