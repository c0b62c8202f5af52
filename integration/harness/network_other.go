//go:build !linux

package harness

import "errors"

// InNetworkNamespace fails, because only Linux has network namespaces.
func InNetworkNamespace(string, func() error) error { return errors.ErrUnsupported }
