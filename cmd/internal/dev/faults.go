package dev

// This file has what a test can do to one broker. The broker keeps its port throughout.

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
)

// broker returns the broker with an id.
func (bs *Brokers) broker(id int32) (*broker, error) {
	index := int(id) - firstBrokerID
	if index < 0 || index >= len(bs.brokers) {
		return nil, fmt.Errorf("there is no broker %d; their ids are %d to %d", id, firstBrokerID, firstBrokerID+len(bs.brokers)-1)
	}
	return bs.brokers[index], nil
}

// runningBroker is broker for one that must have a process.
func (bs *Brokers) runningBroker(id int32) (*broker, error) {
	b, err := bs.broker(id)
	switch {
	case err != nil:
		return nil, err
	case b.process == nil:
		return nil, fmt.Errorf("broker %d is not running; restart it first", id)
	case b.process.hasExited():
		return nil, b.process.exitError()
	}
	return b, nil
}

// CheckProcesses returns an error if a broker has exited by itself.
func (bs *Brokers) CheckProcesses() error {
	for _, b := range bs.brokers {
		if b.process != nil && b.process.hasExited() {
			return b.process.exitError()
		}
	}
	return nil
}

func (b *broker) kill() {
	if b.process != nil {
		b.process.kill()
	}
	b.process, b.isFrozen = nil, false
}

// Kill ends a broker as a crash would.
func (bs *Brokers) Kill(id int32) error {
	b, err := bs.broker(id)
	if err == nil {
		b.kill()
	}
	return err
}

// Stop gives a broker a controlled shutdown, and waits for its end.
func (bs *Brokers) Stop(ctx context.Context, id int32) error {
	b, err := bs.runningBroker(id)
	if err != nil {
		return err
	}
	err = b.process.stop(ctx)
	b.process, b.isFrozen = nil, false
	return err
}

// SetFrozen suspends or resumes a broker's process. Its connections stay open, as when a machine hangs.
func (bs *Brokers) SetFrozen(id int32, frozen bool) error {
	b, err := bs.runningBroker(id)
	if err != nil {
		return err
	}
	signal := thaw
	if frozen {
		signal = freeze
	}
	if err := signal(b.process.cmd.Process); err != nil {
		return err
	}
	b.isFrozen = frozen
	return nil
}

// Wipe kills a broker and deletes its data. Its next start formats a new directory, as for a replaced disk.
func (bs *Brokers) Wipe(id int32) error {
	b, err := bs.broker(id)
	if err != nil {
		return err
	}
	b.kill()
	return os.RemoveAll(filepath.Join(b.dir, dataFolder))
}

// SetProperties replaces the properties that a broker has beyond those of the Options, from its next start on.
func (bs *Brokers) SetProperties(id int32, properties map[string]string) error {
	b, err := bs.broker(id)
	if err != nil {
		return err
	}
	if err := checkOverrides(properties); err != nil {
		return err
	}
	b.overrides = properties
	return nil
}

// Restart kills a broker if it is running, starts it, and waits until it serves clients.
func (bs *Brokers) Restart(ctx context.Context, id int32) error {
	b, err := bs.broker(id)
	if err != nil {
		return err
	}
	b.kill()
	if err := bs.launch(b, bs.classes.options()); err != nil {
		return err
	}
	return bs.awaitEach(ctx, bs.checkKnowsBrokers)
}
