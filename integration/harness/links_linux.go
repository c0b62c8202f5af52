package harness

import (
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"time"
	"unsafe"
)

// openTAP creates a TAP device in a network namespace. Each read or write of the file is one Ethernet frame.
func openTAP(namespace, name string) (tap *os.File, err error) {
	request := struct {
		name  [syscall.IFNAMSIZ]byte
		flags uint16
		_     [22]byte
	}{flags: syscall.IFF_TAP | syscall.IFF_NO_PI}
	copy(request.name[:], name)

	err = InNetworkNamespace(filepath.Join("/run/netns", namespace), func() error {
		fd, err := syscall.Open("/dev/net/tun", syscall.O_RDWR|syscall.O_NONBLOCK|syscall.O_CLOEXEC, 0)
		if err != nil {
			return fmt.Errorf("open /dev/net/tun: %w", err)
		}
		_, _, errno := syscall.Syscall(syscall.SYS_IOCTL, uintptr(fd), syscall.TUNSETIFF, uintptr(unsafe.Pointer(&request)))
		if errno != 0 {
			syscall.Close(fd)
			return fmt.Errorf("create a TAP device: %w", errno)
		}
		tap = os.NewFile(uintptr(fd), name)
		return nil
	})
	return tap, err
}

// waitPrecisely waits with a timerfd. Go's own timers are up to a millisecond late, which would double a short delay.
func waitPrecisely(d time.Duration) {
	if d <= 0 {
		return
	}
	const monotonic = 1
	fd, _, errno := syscall.RawSyscall(syscall.SYS_TIMERFD_CREATE, monotonic, syscall.O_NONBLOCK|syscall.O_CLOEXEC, 0)
	if errno != 0 {
		panic(fmt.Sprint("create a timer: ", errno))
	}
	timer := os.NewFile(fd, "timer")
	defer timer.Close()

	setting := struct{ interval, first syscall.Timespec }{first: syscall.NsecToTimespec(d.Nanoseconds())}
	_, _, errno = syscall.RawSyscall6(syscall.SYS_TIMERFD_SETTIME, fd, 0, uintptr(unsafe.Pointer(&setting)), 0, 0, 0)
	if errno != 0 {
		panic(fmt.Sprint("set a timer: ", errno))
	}
	var expirations [8]byte
	if _, err := timer.Read(expirations[:]); err != nil {
		panic(fmt.Sprint("wait for a timer: ", err))
	}
}
