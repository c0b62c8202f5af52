package resources

// This file writes the file of `yakt reassign start --rollback-file`.

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"yakt/controller/report"
	"yakt/httpapi/api"
)

// rollbackFile is the file of --rollback-file. It replaces no other: after a first run of the same command, that file is the only
// record of where the partitions were. One that already contains this plan is fine, so a failed command can be repeated.
type rollbackFile struct {
	path    string
	content []byte
}

func newRollbackFile(path string, partitions []report.PartitionOrder) rollbackFile {
	content, _ := json.Marshal(api.NewPlanFile(partitions)) // Names and numbers cannot fail to encode.
	return rollbackFile{path: path, content: append(content, '\n')}
}

// check returns the error that save would have, and leaves no file behind.
func (f rollbackFile) check() error {
	if _, err := os.Lstat(f.path); err == nil {
		return f.checkExisting()
	}
	if err := f.save(); err != nil {
		return err
	}
	return os.Remove(f.path)
}

func (f rollbackFile) checkExisting() error {
	if isFileWith(f.path, f.content) {
		return nil
	}
	return fmt.Errorf("%s exists, and may be the only way back from an earlier plan; "+
		"leave out the flag to repeat that plan, or choose another name", f.path)
}

func (f rollbackFile) save() error {
	file, err := os.OpenFile(f.path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o666)
	if errors.Is(err, fs.ErrExist) {
		return f.checkExisting()
	}
	if err != nil {
		return err
	}

	_, err = file.Write(f.content)
	if err := errors.Join(err, file.Sync(), file.Close()); err != nil {
		return errors.Join(err, os.Remove(f.path))
	}
	return nil
}

// isFileWith reports whether a path is a regular file with some content. Reading anything else, such as /dev/stdout, could block.
func isFileWith(path string, content []byte) bool {
	info, err := os.Stat(path)
	if err != nil || !info.Mode().IsRegular() {
		return false
	}
	existing, err := os.ReadFile(path)
	return err == nil && bytes.Equal(existing, content)
}
