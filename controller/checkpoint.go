package controller

import (
	"fmt"
	"io"

	"yakt/controller/image"
	"yakt/records"
)

// Apply implements the state machine of the log. It receives the committed batches that count, in
// order.
func (c *Controller) Apply(batches []records.Batch) { c.writer.Apply(batches) }

// Checkpoint implements the state machine of the log. It captures the applied image. The returned
// function writes it and may run later, on any goroutine.
func (c *Controller) Checkpoint() (records.SnapshotID, func(io.Writer) error, error) {
	img := c.writer.Applied()
	id := records.SnapshotID{EndOffset: img.EndOffset(), Epoch: img.Epoch()}
	now := c.clock().UnixMilli()
	return id, func(w io.Writer) error { return img.WriteCheckpoint(w, now) }, nil
}

// Restore implements the state machine of the log. It replaces the image with that of a checkpoint.
func (c *Controller) Restore(id records.SnapshotID, checkpoint io.Reader) error {
	img, err := image.ReadCheckpoint(id, checkpoint)
	if err != nil {
		return fmt.Errorf("controller: restore checkpoint: %w", err)
	}
	c.writer.Restore(img)
	c.logger.Info("checkpoint restored", "offset", id.EndOffset, "epoch", id.Epoch)
	return nil
}
