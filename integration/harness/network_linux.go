package harness

import (
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"syscall"
)

// setnsCalls has the number of the system call setns(2), which package syscall lacks on amd64.
var setnsCalls = map[string]uintptr{"amd64": 308, "arm64": 268}

// Listen opens a TCP port in the namespace of a node. The test process accepts its connections.
func (n *Network) Listen(i int, port uint16) (net.Listener, error) {
	setns, known := setnsCalls[runtime.GOARCH]
	if !known {
		return nil, fmt.Errorf("enter a namespace on %s: %w", runtime.GOARCH, errors.ErrUnsupported)
	}
	space, err := os.Open(filepath.Join("/run/netns", spaceName(os.Getpid(), i)))
	if err != nil {
		return nil, err
	}
	defer space.Close()
	home, err := os.Open("/proc/thread-self/ns/net")
	if err != nil {
		return nil, err
	}
	defer home.Close()

	enter := func(namespace *os.File) error {
		_, _, errno := syscall.RawSyscall(setns, namespace.Fd(), syscall.CLONE_NEWNET, 0)
		if errno != 0 {
			return fmt.Errorf("enter the namespace %s: %w", namespace.Name(), errno)
		}
		return nil
	}

	// A namespace belongs to a thread, and a socket stays in the one in which it was opened.
	runtime.LockOSThread()
	if err := enter(space); err != nil {
		runtime.UnlockOSThread()
		return nil, err
	}
	listener, listenErr := net.Listen("tcp4", fmt.Sprint(":", port))
	if err := enter(home); err != nil {
		return nil, err // The thread stays locked, so that no other goroutine runs in the wrong namespace.
	}
	runtime.UnlockOSThread()
	return listener, listenErr
}
