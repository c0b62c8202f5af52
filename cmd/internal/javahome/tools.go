package javahome

// Two of Kafka's tools read meta.properties in a controller's directory, and fail on the marker of a seal. This file
// gives them the identity of the node, which is in the folder yakt.

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"unicode/utf16"

	"yakt/cmd/internal/datadir"
	"yakt/raftlog/migrate"
)

// directoryOf returns the directory that the file of a dedicated controller names. It returns false for any other file,
// also an unreadable one, which Kafka's tool then judges.
func (p process) directoryOf(file string) (datadir.Directory, bool) {
	if isOurs, _ := p.isDedicatedController(file, nil); !isOurs {
		return datadir.Directory{}, false
	}
	located, _ := p.locate(file, nil) // A mistake in another key must not make a playbook format the directory.
	return datadir.Inspect(located.ApacheDir), located.ApacheDir != ""
}

// info is `kafka-storage.sh info`. Playbooks format a directory if it fails. It returns false if Kafka's tool can answer.
func (p process) info(stdout io.Writer) (isOurs bool, err error) {
	options, argsErr := parseFormatOptions(p.line.args[1:])
	dir, isController := p.directoryOf(options.file)
	isSealed := dir.IsNested() || dir.Kind == datadir.Sealed
	switch {
	case argsErr != nil || options.wantsHelp || !isController:
		return false, nil
	case !isSealed && dir.Kind == datadir.New:
		return true, fmt.Errorf("%s is not formatted", dir.Dir) // The machine may have no Java to say so.
	case !isSealed:
		return false, nil
	case dir.Problem != nil && dir.Kind != datadir.Sealed:
		return true, dir.Problem
	}

	// A node chooses its directory id at its first start. Until then, only the ids of the format exist.
	source := dir.Data
	if dir.Kind == datadir.New {
		source = dir.Dir
	}
	id, _, err := migrate.ReadIdentity(source)
	if err != nil {
		return true, err
	}
	fmt.Fprintf(stdout, "Found log directory:\n  %s\n\n", dir.Dir)
	fmt.Fprintf(stdout, "Found metadata: {cluster.id=%s, directory.id=%s, node.id=%d, version=1}\n\n",
		id.Cluster, id.Directory, id.Node)
	return true, nil
}

// addController runs `kafka-metadata-quorum.sh add-controller` with a copy of the controller's file that names the
// node's data directory. It returns false if the file needs no such change.
func (p process) addController(stdout, stderr io.Writer) (isOurs bool, err error) {
	file, index := p.line.findValue("--command-config")
	dir, isController := p.directoryOf(file)
	switch {
	case !isController || !dir.IsNested():
		return false, nil
	case dir.Kind == datadir.New:
		return true, fmt.Errorf("the controller in %s has never started, so it has no directory id yet; start it, "+
			"and repeat this command", dir.Dir)
	case dir.Problem != nil:
		return true, dir.Problem
	}
	id, _, err := migrate.ReadIdentity(dir.Data)
	if err != nil {
		return true, err
	}
	properties, err := os.ReadFile(file)
	if err != nil {
		return true, err
	}

	// The copy goes through a pipe, because it may have passwords. Its empty line ends a value that a backslash continues.
	args := slices.Clone(p.line.all)
	args[index] = strings.TrimSuffix(args[index], file) + "/dev/stdin"
	cmd, err := realJavaCommand(args, p.environ)
	if err != nil {
		return true, err
	}
	var complaints bytes.Buffer
	cmd.Stdin = bytes.NewReader(fmt.Appendf(properties, "\n\nmetadata.log.dir=%s\n", escapeAll(dir.Data)))
	cmd.Stdout = stdout
	cmd.Stderr = &complaints
	err = cmd.Run()

	// By default a node of YAKt joins by itself, unlike Apache's. The script that goes on to add it has what it wants.
	hasJoined := strings.Contains(complaints.String(), "is already a voter, with directory "+id.Directory.String())
	if hasJoined {
		fmt.Fprintf(stdout, "Controller %d with directory id %s is a voter already.\n", id.Node, id.Directory)
		return true, nil
	}
	fmt.Fprint(stderr, &complaints)
	if err != nil {
		return true, fmt.Errorf("add-controller: %w", err)
	}
	return true, nil
}

// escapeAll writes each character of a value as an escape of a properties file, so that none has a special meaning.
func escapeAll(value string) (escaped []byte) {
	for _, unit := range utf16.Encode([]rune(value)) {
		escaped = fmt.Appendf(escaped, `\u%04x`, unit)
	}
	return escaped
}
