package main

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

// minHeapGrowth is how much the heap grows between two garbage collections, at least. Each collection
// visits the whole image, and a change leaves 10 to 20 KiB of garbage. A cluster of 30,000 topics
// has a live heap of 30 MiB. At Go's default pace a collection would follow every 2,000 new topics
// and take a quarter of the processor time.
const minHeapGrowth = 64 << 20

// noLimit is the memory limit of a process without one, as in debug.SetMemoryLimit.
const noLimit = math.MaxInt64

// keepHeapFloor delays garbage collection until the heap has grown by heapRoom, or by less under a
// memory limit. Larger heaps are collected at Go's default pace, when they have doubled, and sooner
// near the limit. The operator's GOGC and GOMEMLIMIT each replace their part of this.
//
// The pace is adjusted after each collection, by the finalizer of an unreachable object.
func keepHeapFloor() {
	container := containerLimit(os.DirFS("/"))
	room := heapGrowthWithin(min(container, debug.SetMemoryLimit(-1)))
	if container != noLimit && os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(container / 5 * 4) // the rest is for the program, Pebble and sockets
	}
	if os.Getenv("GOGC") != "" {
		return
	}
	type sentinel struct{ _ [16]byte }
	var adjust func(*sentinel)
	sample := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	current := 0
	adjust = func(*sentinel) {
		metrics.Read(sample)
		percent := gcPercent(sample[0].Value.Uint64(), room)
		if percent != current {
			current = percent
			debug.SetGCPercent(percent)
		}
		runtime.SetFinalizer(&sentinel{}, adjust)
	}
	adjust(nil)
}

// heapGrowthWithin returns how much garbage a process with a memory limit may keep.
func heapGrowthWithin(limit int64) uint64 { return uint64(min(minHeapGrowth, limit/8)) }

// gcPercent returns the value of GOGC that lets a live heap of this size grow by room. Go never
// collects a heap below 4 MiB multiplied by the percentage, so smaller heaps count as 4 MiB.
func gcPercent(live, room uint64) int { return int(max(100, room*100/max(live, 4<<20))) }

// containerLimit returns the lowest memory limit of this process's control group and its parents.
// root is the root of the file system. A container may see its own group as the topmost one, under
// any name in /proc; the walk upwards then finds it last.
func containerLimit(root fs.FS) int64 {
	limit := int64(noLimit)
	groups, _ := fs.ReadFile(root, "proc/self/cgroup") // only Linux has it
	for line := range strings.Lines(string(groups)) {
		_, line, _ = strings.Cut(strings.TrimSpace(line), ":")
		controllers, group, _ := strings.Cut(line, ":")
		mount, files := "sys/fs/cgroup", []string{"memory.max", "memory.high"} // version 2
		if slices.Contains(strings.Split(controllers, ","), "memory") {
			mount, files = "sys/fs/cgroup/memory", []string{"memory.limit_in_bytes"}
		} else if controllers != "" {
			continue
		}
		for group = path.Join("/", group); ; group = path.Dir(group) {
			for _, file := range files {
				text, _ := fs.ReadFile(root, path.Join(mount, group, file))
				n, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64)
				if err == nil && n > 0 && n < 1<<62 { // version 1 writes a huge number for "max"
					limit = min(limit, n)
				}
			}
			if group == "/" {
				break
			}
		}
	}
	return limit
}
