package main

// An overlay adds this file to the program. It puts the wall clock ahead by the seconds in the file
// TEST_WALL_CLOCK. The monotonic clock stays, as after a real jump.

import (
	"os"
	"syscall"
)

var (
	testClockAhead *byte   // an int64 in the mapped file
	testClockReal  uintptr // the kernel's clock_gettime
)

// installTestClock is in wallclock_amd64.s.
func installTestClock()

func init() {
	f, err := os.Open(os.Getenv("TEST_WALL_CLOCK"))
	if err != nil {
		panic(err)
	}
	defer f.Close()
	memory, err := syscall.Mmap(int(f.Fd()), 0, 8, syscall.PROT_READ, syscall.MAP_SHARED)
	if err != nil {
		panic(err)
	}
	testClockAhead = &memory[0]
	installTestClock()
}
