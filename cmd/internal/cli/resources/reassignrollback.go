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

// saveRollback writes a plan to a new file. It replaces none: after a first run of the same command, that file is the only
// record of where the partitions were. A file that already contains this plan is fine, so a failed command can be repeated.
func saveRollback(path string, partitions []report.PartitionOrder) error {
	content, err := json.Marshal(api.NewPlanFile(partitions))
	if err != nil {
		return err
	}
	content = append(content, '\n')

	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o666)
	if errors.Is(err, fs.ErrExist) {
		if isFileWith(path, content) {
			return nil
		}
		return fmt.Errorf("%s exists, and may be the only way back from an earlier plan; "+
			"leave out the flag to repeat that plan, or choose another name", path)
	}
	if err != nil {
		return err
	}

	_, err = file.Write(content)
	if err := errors.Join(err, file.Sync(), file.Close()); err != nil {
		return errors.Join(err, os.Remove(path))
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
