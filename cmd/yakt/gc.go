package main

// This file sets the pace of Go's garbage collector for a server, and keeps the process within the memory of its
// container.
//
// Each collection visits the whole metadata image, and a change leaves 10 to 20 KiB of garbage. A cluster of 30,000
// topics has a live heap of 30 MiB. At Go's default pace a collection would follow every 2,000 new topics and take a
// quarter of the processor time. So a small heap may grow by a fixed amount instead of by a percentage.

import (
	"io/fs"
	"math"
	"os"
	"path"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"slices"
	"strconv"
	"strings"
)

const (
	// minHeapGrowth is how much the heap grows between two garbage collections, at least, if memory allows it.
	minHeapGrowth = 64 << 20
	// growthDivisor limits that growth to an eighth of a memory limit.
	growthDivisor = 8

	// defaultGCPercent is Go's default for GOGC. The heap is then collected when it has doubled.
	defaultGCPercent = 100
	// goMinHeap is the size below which Go never collects a heap, at defaultGCPercent. It scales with the percentage.
	goMinHeap = 4 << 20

	// noLimit is the memory limit of a process without one, as in debug.SetMemoryLimit.
	noLimit = math.MaxInt64
	// cgroupUnlimited is the size from which a limit means none. Version 1 of control groups writes a huge number
	// where version 2 writes "max".
	cgroupUnlimited = 1 << 62
)

// keepHeapFloor delays garbage collection until the heap has grown by minHeapGrowth, or by less under a
// memory limit. Larger heaps are collected at Go's default pace, when they have doubled, and sooner
// near the limit. The operator's GOGC and GOMEMLIMIT each replace their part of this.
func keepHeapFloor() {
	container := containerLimit(os.DirFS("/"))
	goLimit := debug.SetMemoryLimit(-1) // A negative argument only reads the limit.
	growth := heapGrowthWithin(min(container, goLimit))

	if container != noLimit && os.Getenv("GOMEMLIMIT") == "" {
		// Go gets four fifths. The rest is for the program, Pebble and sockets.
		debug.SetMemoryLimit(container / 5 * 4)
	}
	if os.Getenv("GOGC") == "" {
		pacer := &gcPacer{growth: growth, liveHeap: []metrics.Sample{{Name: "/gc/heap/live:bytes"}}}
		pacer.adjust()
	}
}

// gcPacer sets GOGC anew after each collection, so that the heap may grow by a fixed amount.
type gcPacer struct {
	// growth is that amount, in bytes.
	growth uint64
	// liveHeap has one element, into which the runtime writes the size of the live heap.
	liveHeap []metrics.Sample
	// percent is the value of GOGC that was last set, or 0 before the first.
	percent int
}

// gcSentinel is an object that exists only to be collected. It has 16 bytes, because the runtime may pack smaller
// objects together, and their finalizers then need not run.
type gcSentinel struct{ _ [16]byte }

// adjust sets GOGC for the present live heap, and arranges to be called again after the next collection.
func (p *gcPacer) adjust() {
	metrics.Read(p.liveHeap)
	percent := gcPercent(p.liveHeap[0].Value.Uint64(), p.growth)
	if percent != p.percent {
		p.percent = percent
		debug.SetGCPercent(percent)
	}

	// Go has no hook for the end of a collection. The finalizer of an unreachable object serves as one.
	runtime.SetFinalizer(&gcSentinel{}, func(*gcSentinel) { p.adjust() })
}

// heapGrowthWithin returns how much garbage a process with a memory limit may keep.
func heapGrowthWithin(limit int64) uint64 { return uint64(min(minHeapGrowth, limit/growthDivisor)) }

// gcPercent returns the value of GOGC that lets a live heap of this size grow by some bytes. It is never below Go's
// default.
func gcPercent(live, growth uint64) int {
	// Go multiplies goMinHeap by the percentage too, so a smaller heap counts as one of that size.
	live = max(live, goMinHeap)
	percent := growth * 100 / live
	return int(max(percent, defaultGCPercent))
}

// containerLimit returns the lowest memory limit of this process's control group and its parents, or noLimit.
// root is the root of the file system.
func containerLimit(root fs.FS) int64 {
	limit := int64(noLimit)
	memberships, _ := fs.ReadFile(root, "proc/self/cgroup") // Only Linux has this file.
	for line := range strings.Lines(string(memberships)) {
		// A line is ID:CONTROLLERS:GROUP; see cgroups(7). That of version 2 names no controllers.
		_, afterID, _ := strings.Cut(strings.TrimSpace(line), ":")
		controllers, group, _ := strings.Cut(afterID, ":")

		isVersion2 := controllers == ""
		isMemoryOfVersion1 := slices.Contains(strings.Split(controllers, ","), "memory")
		switch {
		case isVersion2:
			limit = min(limit, groupLimit(root, "sys/fs/cgroup", group, "memory.max", "memory.high"))
		case isMemoryOfVersion1:
			limit = min(limit, groupLimit(root, "sys/fs/cgroup/memory", group, "memory.limit_in_bytes"))
		}
	}
	return limit
}

// groupLimit returns the lowest limit in some files of a control group and of its parents, or noLimit. mount is the
// folder of the topmost group. A container may see its own group as the topmost one, under any name in /proc. The walk
// upwards then finds it last.
func groupLimit(root fs.FS, mount, group string, files ...string) int64 {
	limit := int64(noLimit)
	group = path.Join("/", group)
	for {
		for _, file := range files {
			limit = min(limit, readLimit(root, path.Join(mount, group, file)))
		}
		if group == "/" {
			return limit
		}
		group = path.Dir(group)
	}
}

// readLimit returns the bytes in a file of a control group. It returns noLimit if the file is missing or sets none.
func readLimit(root fs.FS, file string) int64 {
	text, _ := fs.ReadFile(root, file)
	limit, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64)
	if err != nil || limit <= 0 || limit >= cgroupUnlimited {
		return noLimit
	}
	return limit
}
