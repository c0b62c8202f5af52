package combined

// This file ends the way back by removing the registrations of YAKt's nodes (KIP-1312). Apache's controller refuses a
// feature level that any registered controller lacks, even one that is no voter. So they would block the first upgrade
// of metadata.version beyond YAKt's, which may be years later.

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/connect/peers"
	"yakt/controller/image"
	"yakt/records/sleep"
)

// unregisterTimeout limits the removal of all registrations. A new leader refuses changes until it has read its log.
const unregisterTimeout = 10 * time.Second

// UnregisterAdvice tells the operator how to remove the registrations of controllers that are gone. ids is not empty.
func UnregisterAdvice(ids []int32) string {
	return fmt.Sprintf("YAKt's former controllers %v are still registered after the rollback, "+
		"so Apache's controller refuses an upgrade to any metadata.version that they do not support. "+
		"At metadata.version 4.4-IV2 or later, remove each, as in `kafka-cluster.sh unregister-controller --bootstrap-server "+
		"HOST:PORT --id %d`.", ids, ids[0])
}

// Unregister asks Apache's leader to unregister the controllers that are not among its voters. Call it after Run. It
// returns a note for the operator if some stay registered.
//
// That does no harm to one of Apache's controllers that still runs, because it registers again by itself.
func (c *Courier) Unregister(ctx context.Context) (notes []string) {
	if c.apache == nil {
		return nil // YAKt has taken over again, and needs its registrations.
	}
	ctx, cancel := context.WithTimeout(ctx, unregisterTimeout)
	defer cancel()

	img := c.image()
	var left []int32
	for _, id := range c.formerControllers(img) {
		if !img.MetadataVersion().HasControllerUnregistration() {
			left = append(left, id)
			continue
		}
		if err := c.unregister(ctx, id); err != nil {
			c.logger.Warn("cannot unregister a former controller", "controller", id, "err", err)
			left = append(left, id)
		}
	}

	if len(left) == 0 {
		return nil
	}
	return []string{UnregisterAdvice(left)}
}

// formerControllers returns the sorted ids of the registered controllers that do not vote in Apache's quorum.
func (c *Courier) formerControllers(img *image.Image) []int32 {
	votes := map[int32]bool{}
	for _, voter := range c.apache.Voters() {
		votes[voter.ID] = true
	}

	var ids []int32
	for controller := range img.Controllers() {
		if !votes[controller.ControllerID] {
			ids = append(ids, controller.ControllerID)
		}
	}
	slices.Sort(ids)
	return ids
}

// unregister removes one registration. It retries until ctx ends, unless Apache's leader refuses for good.
func (c *Courier) unregister(ctx context.Context, id int32) error {
	for {
		req := &kmsg.UnregisterControllerRequest{ControllerID: id}
		resp, err := peers.Request(ctx, c.caller.dial, c.apache.LeaderAddr, peers.ClientID, req)
		if err == nil {
			err = kerr.ErrorForCode(resp.(*kmsg.UnregisterControllerResponse).ErrorCode)
		}

		// All of YAKt's nodes do this, so another one may have been faster.
		if err == nil || errors.Is(err, kerr.ControllerIDNotRegistered) {
			return nil
		}
		refusal, isRefusal := errors.AsType[*kerr.Error](err)
		if isRefusal && !refusal.Retriable {
			return err
		}
		if !sleep.For(ctx, minLeaderPoll) {
			return err
		}
		c.findApacheLeader(ctx) // It may have changed.
	}
}
