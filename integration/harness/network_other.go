//go:build !linux

package harness

import (
	"errors"
	"os"
	"time"
)

// InNetworkNamespace fails, because only Linux has network namespaces.
func InNetworkNamespace(string, func() error) error { return errors.ErrUnsupported }

func openTAP(string, string) (*os.File, error) { return nil, errors.ErrUnsupported }

func onSlowDisk(time.Duration) (thread, error) { return nil, errors.ErrUnsupported }

func waitPrecisely(d time.Duration) { <-time.After(d) }
