package harness

import (
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"syscall"
	"time"
)

// setnsCalls has the number of the system call setns(2), which package syscall lacks on amd64.
var setnsCalls = map[string]uintptr{"amd64": 308, "arm64": 268}

// Listen opens a TCP port in the namespace of a node. The test process accepts its connections.
func (n *Network) Listen(i int, port uint16) (net.Listener, error) {
	var listener net.Listener
	err := InNetworkNamespace(filepath.Join("/run/netns", spaceName(os.Getpid(), i)), func() error {
		var err error
		listener, err = net.Listen("tcp4", fmt.Sprint(":", port))
		return err
	})
	return listener, err
}

// Dial connects from the namespace of a node to an IP address and port.
func (n *Network) Dial(i int, addr string, timeout time.Duration) (net.Conn, error) {
	var conn net.Conn
	err := InNetworkNamespace(filepath.Join("/run/netns", spaceName(os.Getpid(), i)), func() error {
		var err error
		conn, err = net.DialTimeout("tcp4", addr, timeout)
		return err
	})
	return conn, err
}

// InNetworkNamespace calls f in the network namespace that a file stands for. A socket that f opens stays there.
// Goroutines that f starts do not run there, so f must not look up names.
func InNetworkNamespace(file string, f func() error) error {
	setns, known := setnsCalls[runtime.GOARCH]
	if !known {
		return fmt.Errorf("enter a namespace on %s: %w", runtime.GOARCH, errors.ErrUnsupported)
	}
	enter := func(namespace *os.File) error {
		_, _, errno := syscall.RawSyscall(setns, namespace.Fd(), syscall.CLONE_NEWNET, 0)
		if errno != 0 {
			return fmt.Errorf("enter the namespace %s: %w", namespace.Name(), errno)
		}
		return nil
	}

	space, err := os.Open(file)
	if err != nil {
		return err
	}
	defer space.Close()
	home, err := os.Open("/proc/thread-self/ns/net")
	if err != nil {
		return err
	}
	defer home.Close()

	// A namespace belongs to a thread.
	runtime.LockOSThread()
	if err := enter(space); err != nil {
		runtime.UnlockOSThread()
		return err
	}
	result := f()
	if err := enter(home); err != nil {
		return err // The thread stays locked, so that no other goroutine runs in the wrong namespace.
	}
	runtime.UnlockOSThread()
	return result
}
