package brokergate

// This file remembers the abandoned copies that the brokers list. The probes show them without a further request, also while there is
// no goal, and whoever has begun the move.

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/internal/brokers/brokerinfo"
	"yakt/controller/report"
)

// listedCopies has the abandoned copies in a broker's latest listing of all its logs.
type listedCopies struct {
	// epoch is that of the process which has answered.
	epoch  int64
	copies brokerinfo.AbandonedCopies
}

// recordAbandonedCopies takes note of a listing of all logs.
func (g *Gate) recordAbandonedCopies(b *image.Broker, resp *kmsg.DescribeLogDirsResponse) {
	copies := brokerinfo.FindAbandonedCopies(resp.Dirs)

	g.mu.Lock()
	defer g.mu.Unlock()
	if p := g.processOf(b); p != nil {
		p.abandoned = listedCopies{epoch: b.Epoch, copies: copies}
	}
}

// AbandonedCopies returns the copies that an operator has to remove, sorted by broker.
func (g *Gate) AbandonedCopies(img *image.Image) (all []report.AbandonedCopy) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for b := range img.Brokers() {
		p := g.processOf(b)
		if p == nil {
			continue
		}

		// A restart removes no folder, so the word of an earlier process counts until the present one can be asked.
		awaitsFirstProbe := g.cfg.Watches && p.contact.probedAt.IsZero()
		if p.abandoned.epoch == b.Epoch || awaitsFirstProbe {
			all = append(all, p.abandoned.copies.ToRemove(img, b)...)
		}
	}
	return all
}
