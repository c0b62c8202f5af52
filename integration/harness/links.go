package harness

// This file gives the links of a Network a delay, a bandwidth and packet loss. Not every kernel has netem, so the
// test process does its work: tc redirects the packets between nodes to a TAP device, and the process writes them
// back to the bridge when they are due. The nodes' own TCP sees the delay and the loss.

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// Link describes the connection between two nodes. Each direction has the whole bandwidth.
type Link struct {
	RoundTrip     time.Duration
	BitsPerSecond int64   // 0: no limit
	Loss          float64 // the share of packets that are lost, from 0 to 1
}

const (
	// A link with limited bandwidth buffers the packets of bufferTime, and loses further ones. A slow link buffers
	// minBufferBytes, because with room for only a few packets, one transfer would keep out all other connections.
	bufferTime     = 50 * time.Millisecond
	minBufferBytes = 64 << 10
	// maxFramesInFlight is enough for 1 Gbit/s with a round trip of 150 ms. Further frames are lost.
	maxFramesInFlight = 8192
	// maxFrameBytes is the MTU plus the Ethernet header. The kernel splits larger segments for a TAP device.
	maxFrameBytes = 1514
)

// SetLinks sets the link between each pair of nodes. The test process still reaches all nodes without delay.
// It returns an error if the kernel does not support that.
func (n *Network) SetLinks(l Link) error {
	for a := range n.nodes {
		for b := range a {
			if err := n.SetLink(a, b, l); err != nil {
				return err
			}
		}
	}
	return nil
}

// SetLink sets the link between two nodes, also while they use it.
func (n *Network) SetLink(a, b int, l Link) error {
	if n.lines == nil {
		if err := n.divertPackets(); err != nil {
			return err
		}
	}
	n.lines.between(a, b).link.Store(&l)
	n.lines.between(b, a).link.Store(&l)
	return nil
}

// Delivered returns the bytes that one node has received from another since the first link was set, with all headers.
func (n *Network) Delivered(from, to int) int64 { return n.lines.between(from, to).delivered.Load() }

// divertPackets sends all IP packets between nodes through delay lines.
func (n *Network) divertPackets() error {
	tap, err := openTAP(bridgeSpace(), "tap")
	if err != nil {
		return err
	}
	commands := []string{
		"ip link set tap master bridge0 txqueuelen 10000 up",
		// The bridge would otherwise learn that the nodes are behind the TAP device, which repeats their frames.
		"ip link set tap type bridge_slave learning off flood off",
	}
	for i := range n.nodes {
		filter := "tc filter add dev " + cableName(i) + " ingress protocol ip "
		commands = append(commands,
			"tc qdisc add dev "+cableName(i)+" clsact",
			filter+"prio 1 u32 match ip dst "+n.Outside()+"/32 flowid 1:1", // passes at once
			filter+"prio 2 u32 match u32 0 0 action mirred egress redirect dev tap",
		)
	}
	for _, command := range commands {
		program, args, _ := strings.Cut(command, " ")
		if err := run(program, strings.Fields("-n "+bridgeSpace()+" "+args)...); err != nil {
			return errors.Join(err, tap.Close())
		}
	}
	n.lines = startDelayLines(tap, n.nodes)
	return nil
}

// delayLines has a delay line for each direction of each link.
type delayLines struct {
	tap     *os.File
	lines   map[route]*delayLine
	running sync.WaitGroup
}

// route is the start of an Ethernet frame: the MAC addresses of its destination and its source.
type route [12]byte

func routeOf(from, to int) route { return route(append(hardwareAddr(to), hardwareAddr(from)...)) }

func startDelayLines(tap *os.File, nodes int) *delayLines {
	d := &delayLines{tap: tap, lines: map[route]*delayLine{}}
	for from := range nodes {
		for to := range nodes {
			if from == to {
				continue
			}
			line := &delayLine{inFlight: make(chan delayedFrame, maxFramesInFlight)}
			line.link.Store(&Link{})
			d.lines[routeOf(from, to)] = line
			d.running.Go(func() { line.deliver(tap) })
		}
	}
	d.running.Go(d.receive)
	return d
}

func (d *delayLines) between(from, to int) *delayLine { return d.lines[routeOf(from, to)] }

// receive puts each frame on its line, until the TAP device is closed.
func (d *delayLines) receive() {
	frame := make([]byte, maxFrameBytes)
	for {
		size, err := d.tap.Read(frame)
		if err != nil {
			break
		}
		// Broadcasts have no line, nor have the frames that Drop has misaddressed.
		if line, ok := d.lines[route(frame)]; ok {
			line.send(frame[:size], time.Now())
		}
	}
	for _, line := range d.lines {
		close(line.inFlight)
	}
}

func (d *delayLines) close() {
	d.tap.Close()
	d.running.Wait()
}

// delayLine is one direction of a link. It keeps the order of its frames.
type delayLine struct {
	link      atomic.Pointer[Link]
	delivered atomic.Int64 // bytes
	inFlight  chan delayedFrame
	busyUntil time.Time // when the latest frame has left the queue; only send uses it
}

type delayedFrame struct {
	data []byte
	due  time.Time
}

// send loses a frame, or schedules a copy of it.
func (l *delayLine) send(frame []byte, now time.Time) {
	link := l.link.Load()
	queueDelay := max(0, l.busyUntil.Sub(now))
	isFull := queueDelay > max(bufferTime, link.TransmissionTime(minBufferBytes))
	if isFull || rand.Float64() < link.Loss {
		return
	}
	l.busyUntil = now.Add(queueDelay + link.TransmissionTime(int64(len(frame))))
	select {
	case l.inFlight <- delayedFrame{data: bytes.Clone(frame), due: l.busyUntil.Add(link.RoundTrip / 2)}:
	default:
	}
}

// deliver writes each frame to the bridge when it is due.
func (l *delayLine) deliver(tap *os.File) {
	for frame := range l.inFlight {
		waitPrecisely(time.Until(frame.due))
		l.delivered.Add(int64(len(frame.data)))
		_, _ = tap.Write(frame.data) // fails once the device is closed
	}
}

// TransmissionTime returns how long some bytes occupy the link.
func (l Link) TransmissionTime(size int64) time.Duration {
	if l.BitsPerSecond == 0 {
		return 0
	}
	seconds := float64(8*size) / float64(l.BitsPerSecond)
	return time.Duration(seconds * float64(time.Second))
}
