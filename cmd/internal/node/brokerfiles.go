package node

// A new cluster stores its controller's min.insync.replicas as the default of all brokers (KIP-966), which is 1 unless the
// operator has thought of it. A higher value in the brokers' files then has no effect, and acks=all promises less than
// the operator believes. This file asks each broker for that value, once for each of its starts, for the health checks.

import (
	"context"
	"maps"
	"strconv"
	"strings"
	"sync"
	"time"

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/peers"
	"yakt/controller/configs"
	"yakt/controller/image"
	"yakt/httpapi"
)

const (
	// brokerFilesInterval is the time between two searches for brokers that have not been asked.
	brokerFilesInterval = 10 * time.Second
	// brokerFilesRetry is the pause before a broker that has not answered is asked again. Each refusal is a line in its log.
	brokerFilesRetry = 10 * time.Minute
)

// brokerFile is what one process of a broker has said about its file.
type brokerFile struct {
	epoch   int64
	askedAt time.Time
	// minISR is 0 if the broker has not answered.
	minISR int
}

// brokerFiles has the answers by broker id. Its zero value is empty, and any goroutine may use it.
type brokerFiles struct {
	mu   sync.Mutex
	byID map[int32]brokerFile
}

// watchBrokerFiles asks the brokers while this node is the active controller, until ctx ends.
func (n *Node) watchBrokerFiles(ctx context.Context) {
	for peers.Pause(ctx, brokerFilesInterval) {
		img := n.controller.Image()
		if _, isStored := storedMinISR(img); !isStored {
			continue
		}

		n.brokerFiles.forgetEnded(img)
		for b := range img.Brokers() {
			if ctx.Err() != nil || !n.controller.Active() {
				break
			}
			if b.Active() && !b.Manual() && n.brokerFiles.isDue(b) {
				n.brokerFiles.set(b, n.askMinISR(ctx, b))
			}
		}
	}
}

// askMinISR returns the value in a broker's file, or 0. Other checks report a broker that cannot be asked.
func (n *Node) askMinISR(ctx context.Context, b *image.Broker) int {
	ctx, cancel := context.WithTimeout(ctx, peers.Timeout)
	defer cancel()

	minISR, err := n.brokerClient.AskMinISR(ctx, b)
	if err != nil {
		n.logger.Debug("cannot ask a broker for "+configs.MinISR, "broker", b.ID, "err", err)
		return 0
	}
	return minISR
}

// storedMinISR returns the default of all brokers, if the cluster stores one.
func storedMinISR(img *image.Image) (int, bool) {
	text, _ := img.Config(image.ConfigBroker, "", configs.MinISR)
	minISR, err := strconv.Atoi(strings.TrimSpace(text))
	return minISR, err == nil
}

// forgetEnded drops the answers of the processes that are no longer registered.
func (f *brokerFiles) forgetEnded(img *image.Image) {
	f.mu.Lock()
	defer f.mu.Unlock()

	maps.DeleteFunc(f.byID, func(id int32, file brokerFile) bool {
		b, registered := img.Broker(id)
		return !registered || b.Epoch != file.epoch
	})
}

// isDue reports whether a broker should be asked.
func (f *brokerFiles) isDue(b *image.Broker) bool {
	f.mu.Lock()
	defer f.mu.Unlock()

	file := f.byID[b.ID]
	return file.minISR == 0 && time.Since(file.askedAt) > brokerFilesRetry
}

func (f *brokerFiles) set(b *image.Broker, minISR int) {
	f.mu.Lock()
	defer f.mu.Unlock()

	if f.byID == nil {
		f.byID = map[int32]brokerFile{}
	}
	f.byID[b.ID] = brokerFile{epoch: b.Epoch, askedAt: time.Now(), minISR: minISR}
}

// overrides returns the brokers whose file demands more than the stored default. A lower value is no finding, because a
// file without the key gives 1.
func (f *brokerFiles) overrides(img *image.Image) map[int32]httpapi.OverrideFacts {
	stored, isStored := storedMinISR(img)
	if !isStored {
		return nil
	}

	f.mu.Lock()
	defer f.mu.Unlock()

	all := map[int32]httpapi.OverrideFacts{}
	for b := range img.Brokers() {
		file := f.byID[b.ID]
		if file.epoch == b.Epoch && file.minISR > stored {
			override := config.DefaultOverride(configs.MinISR, strconv.Itoa(file.minISR), strconv.Itoa(stored))
			all[b.ID] = httpapi.OverrideFacts(override)
		}
	}
	return all
}
