package groups

// This file reads and writes offsets in the CSV format of Kafka's tool: GROUP,TOPIC,PARTITION,OFFSET, or the same without a group.

import (
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"yakt/cmd/internal/cli"
	"yakt/records/text/shell"
)

const (
	// noOffset is how Kafka says that a group has no offset in a partition. Committing it restores that state.
	noOffset int64 = -1
	// maxFileBytes is enough for about a million offsets.
	maxFileBytes = 64 << 20
)

// savedOffset is a line of the file.
type savedOffset struct {
	group string
	partitionID
	offset int64
}

// offsetsOf returns the committed offsets of groups.
func offsetsOf(groups []*group) (offsets []savedOffset) {
	for _, g := range groups {
		for _, p := range g.Partitions {
			if p.Offset != nil {
				offsets = append(offsets, savedOffset{g.Name, p.partitionID, *p.Offset})
			}
		}
	}
	return offsets
}

// checkNewFile lets a preview fail if --save would. An empty name passes.
func checkNewFile(name string) error {
	if name == "" {
		return nil
	}
	if _, err := os.Lstat(name); err == nil {
		return fmt.Errorf("--save: %s exists, and may have the only copy of earlier offsets; choose another name", name)
	}
	if _, err := os.Stat(filepath.Dir(name)); err != nil {
		return fmt.Errorf("--save: %w", err)
	}
	return nil
}

// saveOffsets writes a new file. It never replaces one, or a repeated reset would destroy its own undo.
func saveOffsets(name string, offsets []savedOffset) error {
	var lines [][]string
	for _, o := range offsets {
		lines = append(lines, []string{o.group, o.Topic, strconv.Itoa(int(o.Partition)), strconv.FormatInt(o.offset, 10)})
	}

	file, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o666)
	if err != nil {
		return fmt.Errorf("--save: %w", err)
	}
	if err := errors.Join(csv.NewWriter(file).WriteAll(lines), file.Sync(), file.Close()); err != nil {
		return errors.Join(fmt.Errorf("--save: %w", err), os.Remove(name))
	}
	return nil
}

// undoSentence says how to load a group's saved offsets.
func undoSentence(group, file string, flags ...string) string {
	flags = append([]string{"--from-file=" + file, "--yes"}, flags...)
	return fmt.Sprintf("To restore the old offsets, run `%s`.", shell.Command("groups reset", []string{group}, flags...))
}

// loadOffsets returns the offsets of one group in a file.
func loadOffsets(name, group string) (map[partitionID]int64, error) {
	text, err := cli.ReadText(name, maxFileBytes)
	if errors.Is(err, cli.ErrTooLarge) {
		return nil, errors.New("the file is larger than 64 MiB; check its name")
	}
	if err != nil {
		return nil, cli.WithoutPath(err)
	}
	return parseOffsets(text, group)
}

func parseOffsets(text, group string) (map[partitionID]int64, error) {
	lines := csv.NewReader(strings.NewReader(strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(text)))
	lines.FieldsPerRecord = -1

	offsets := map[partitionID]int64{}
	for {
		fields, err := lines.Read()
		if err == io.EOF {
			break
		}
		if err != nil {
			return nil, err
		}
		if strings.TrimSpace(strings.Join(fields, "")) == "" {
			continue
		}

		line, _ := lines.FieldPos(0)
		saved, isValid := parseLine(fields, group)
		if !isValid {
			return nil, fmt.Errorf("line %d is neither GROUP,TOPIC,PARTITION,OFFSET nor TOPIC,PARTITION,OFFSET", line)
		}
		if saved.group != group {
			continue
		}
		if earlier, isRepeated := offsets[saved.partitionID]; isRepeated && earlier != saved.offset {
			return nil, fmt.Errorf("line %d gives %s a second offset; remove one of them", line, saved.partitionID)
		}
		offsets[saved.partitionID] = saved.offset
	}

	if len(offsets) == 0 {
		return nil, fmt.Errorf("the file has no offsets of the group %q; to copy those of another group, remove the first column", group)
	}
	return offsets, nil
}

// parseLine takes a line without a group for one of the given group.
func parseLine(fields []string, group string) (saved savedOffset, isValid bool) {
	if len(fields) == 3 {
		fields = append([]string{group}, fields...)
	}
	if len(fields) != 4 {
		return saved, false
	}
	number, numberErr := cli.Decimal(fields[2], 32)
	offset, offsetErr := cli.Decimal(fields[3], 64)
	saved = savedOffset{fields[0], partitionID{strings.TrimSpace(fields[1]), int32(number)}, offset}
	return saved, numberErr == nil && offsetErr == nil && saved.Topic != "" && number >= 0 && offset >= noOffset
}
