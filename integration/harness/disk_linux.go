package harness

import (
	"errors"
	"fmt"
	"maps"
	"os/exec"
	"runtime"
	"sync"
	"syscall"
	"testing"
	"time"
	"unsafe"
)

// Disk decides what happens to each fsync and fdatasync of the processes that it starts. The kernel
// reports these calls to the test process, and holds them until it answers: see seccomp_unotify(2).
// That works for any program, slows down no other call, and leaves a waiting process killable.
//
// A Disk lasts as long as the test process. Any goroutine may use it.
type Disk struct {
	parent   thread // has the filter, which its children inherit
	listener uintptr

	mu      sync.Mutex
	latency time.Duration
	faults  map[*DiskFault]chan struct{} // each channel closes at the end of its fault
}

// DiskFault is what a broken disk does with a sync.
type DiskFault struct {
	Delay time.Duration // at most until the fault ends
	Error syscall.Errno // after the delay; 0: the sync succeeds
}

// NewDisk returns a disk without faults. It needs root and Linux 5.5.
func NewDisk() (*Disk, error) {
	d := &Disk{parent: newThread(), faults: map[*DiskFault]chan struct{}{}}
	if err := d.parent.run(d.intercept); err != nil {
		return nil, fmt.Errorf("intercept syncs with seccomp: %w", err)
	}
	go d.serve()
	return d, nil
}

// StartProcess is the function of the same name, for a program that runs on this disk.
func (d *Disk) StartProcess(t testing.TB, name string, cmd *exec.Cmd) *Process {
	t.Helper()
	return startProcess(t, name, cmd, d.parent)
}

// SetLatency makes each sync take that much longer, with or without faults.
func (d *Disk) SetLatency(latency time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.latency = latency
}

// onSlowDisk returns a thread whose children have a disk with that latency.
func onSlowDisk(latency time.Duration) (thread, error) {
	d, err := NewDisk()
	if err != nil {
		return nil, err
	}
	d.SetLatency(latency)
	return d.parent, nil
}

// Break adds a fault until repair is called.
func (d *Disk) Break(f DiskFault) (repair func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	ended := make(chan struct{})
	d.faults[&f] = ended
	return sync.OnceFunc(func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		delete(d.faults, &f)
		close(ended)
	})
}

// These come from linux/seccomp.h.
const (
	setModeFilter = 1
	newListener   = 1 << 3
	retAllow      = 0x7fff0000
	retUserNotify = 0x7fc00000
	notifyReceive = 0xc0502100
	notifySend    = 0xc0182101
	flagContinue  = 1
)

type notification struct {
	id uint64
	_  [72]byte // the process, the call and its arguments
}

type notificationResponse struct {
	id    uint64
	_     int64 // the result of a call that is not continued
	errno int32 // negative
	flags uint32
}

// intercept installs the filter on the calling thread.
func (d *Disk) intercept() error {
	seccomp, ok := map[string]uintptr{"amd64": 317, "arm64": 277}[runtime.GOARCH]
	if !ok {
		return errors.ErrUnsupported
	}
	const load, equals, answer = syscall.BPF_LD | syscall.BPF_ABS, syscall.BPF_JMP | syscall.BPF_JEQ, syscall.BPF_RET
	filter := []syscall.SockFilter{
		{Code: load, K: 0}, // the number of the call
		{Code: equals, K: syscall.SYS_FSYNC, Jt: 2},
		{Code: equals, K: syscall.SYS_FDATASYNC, Jt: 1},
		{Code: answer, K: retAllow},
		{Code: answer, K: retUserNotify},
	}
	program := syscall.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	fd, _, errno := syscall.Syscall(seccomp, setModeFilter, newListener, uintptr(unsafe.Pointer(&program)))
	if errno != 0 {
		return errno
	}
	d.listener = fd
	return nil
}

func (d *Disk) serve() {
	for {
		var n notification
		switch _, _, errno := syscall.Syscall(syscall.SYS_IOCTL, d.listener, notifyReceive, uintptr(unsafe.Pointer(&n))); errno {
		case 0:
			go d.respond(n.id)
		case syscall.EINTR, syscall.ENOENT: // a signal has interrupted this call, or the sync
		default:
			panic(fmt.Sprint("receive a sync: ", errno))
		}
	}
}

// respond lets a sync suffer the latency and each fault.
func (d *Disk) respond(id uint64) {
	d.mu.Lock()
	latency, faults := d.latency, maps.Clone(d.faults)
	d.mu.Unlock()
	waitPrecisely(latency)
	r := notificationResponse{id: id, flags: flagContinue}
	for f, ended := range faults {
		select {
		case <-ended:
		case <-time.After(f.Delay):
			if f.Error != 0 {
				r.errno, r.flags = -int32(f.Error), 0
			}
		}
	}
	// This fails if the process has ended. It also fails after a signal, and the sync then starts again.
	syscall.Syscall(syscall.SYS_IOCTL, d.listener, notifySend, uintptr(unsafe.Pointer(&r)))
}
