package brokerinfo

// This file estimates the free space of a broker whose log directories appear to be on one file system. Each of them reports
// the free space of that file system, so their sum counts it several times.

import "slices"

// FreeIfShared returns the free space of a broker's usable directories, if those that may share a file system do so. mayShare
// is false if none may. Equal empty disks look shared too, so only a warning may rest on the result.
func (s *Sizes) FreeIfShared(broker int32) (bytes int64, mayShare bool) {
	dirs := s.usableDirs[broker]
	for i, dir := range dirs {
		if slices.ContainsFunc(dirs[:i], dir.MayShareFileSystem) {
			mayShare = true
		} else {
			bytes += dir.Free
		}
	}
	return bytes, mayShare
}
