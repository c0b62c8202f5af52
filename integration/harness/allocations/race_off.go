//go:build !race

package allocations

const raceEnabled = false
