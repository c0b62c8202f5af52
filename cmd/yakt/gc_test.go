package main

import (
	"testing"
	"testing/fstest"
)

func TestHeapGrowsByItsRoomBetweenCollections(t *testing.T) {
	const mib = 1 << 20
	for limit, goals := range map[int64]map[uint64]uint64{
		noLimit:    {0: 64, 1: 64, 16: 80, 32: 96, 64: 128, 300: 600},
		1024 * mib: {0: 64, 16: 80},
		128 * mib:  {0: 16, 8: 24, 32: 64},
		16 * mib:   {0: 4, 4: 8},
	} {
		for live, goal := range goals {
			percent := uint64(gcPercent(live*mib, heapGrowthWithin(limit)))
			// The rule of Go's collector: the heap may grow by the percentage, and 4 MiB are worth
			// 100 %.
			if got := max(live+live*percent/100, 4*percent/100); got != goal {
				t.Errorf("with %d MiB live and a limit of %d, the next collection is at %d MiB, want %d",
					live, limit, got, goal)
			}
		}
	}
}

func TestContainerLimitIsTheLowestOfItsGroups(t *testing.T) {
	const v1, unlimited = "5:cpu:/other\n4:memory:/pod/c\n0::/\n", "9223372036854771712\n"
	for name, test := range map[string]struct {
		groups string
		files  map[string]string
		want   int64
	}{
		"not Linux":        {"", nil, noLimit},
		"v2 container":     {"0::/\n", map[string]string{"memory.max": "1000\n"}, 1000},
		"v2 without limit": {"0::/\n", map[string]string{"memory.max": "max\n"}, noLimit},
		"v2 throttled":     {"0::/a\n", map[string]string{"a/memory.max": "900\n", "a/memory.high": "700\n"}, 700},
		"v2 parent":        {"0::/a/b\n", map[string]string{"a/b/memory.max": "max\n", "a/memory.max": "800\n"}, 800},
		"v1 on the host":   {v1, map[string]string{"memory/pod/c/memory.limit_in_bytes": "600\n"}, 600},
		"v1 container":     {v1, map[string]string{"memory/memory.limit_in_bytes": "500\n"}, 500},
		"v1 without limit": {v1, map[string]string{"memory/memory.limit_in_bytes": unlimited}, noLimit},
		"v1 other group":   {v1, map[string]string{"memory/other/memory.limit_in_bytes": "1\n"}, noLimit},
	} {
		root := fstest.MapFS{"proc/self/cgroup": {Data: []byte(test.groups)}}
		for file, text := range test.files {
			root["sys/fs/cgroup/"+file] = &fstest.MapFile{Data: []byte(text)}
		}
		if got := containerLimit(root); got != test.want {
			t.Errorf("%s: %d, want %d", name, got, test.want)
		}
	}
}
