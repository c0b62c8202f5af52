package health

// This file makes the commands in a remedy ready to paste. The sentences have placeholders such as ID and TOPIC, which stay
// only if a check does not know the name, or the caller may not see it.

import (
	"fmt"
	"regexp"
	"strings"

	"yakt/records/text/shell"
)

// clusterIDFlag is the flag of kafka-storage.sh that withClusterID completes.
const clusterIDFlag = "--cluster-id=CLUSTER_ID"

var (
	// commandWithID matches a command whose only argument is ID. Its group is the name of the command.
	commandWithID = regexp.MustCompile("`yakt ([a-z -]+) ID(?: --[^`]*)?`")
	// commandWithNames matches a command that only remedy.commands can complete.
	commandWithNames = regexp.MustCompile("`yakt [^`]* (?:TOPIC|ID/HOST:PORT)[^`]*`")
	// takesSeveralIDs has the commands that act on several brokers together.
	takesSeveralIDs = map[string]bool{"drain": true, "demote": true}
)

// fillIn puts the nodes of a step into its sentence, and into the commands there.
func fillIn(sentence string, step Step) string {
	if len(step.IDs) > 0 && strings.Contains(sentence, " ID") {
		sentence = commandWithID.ReplaceAllStringFunc(sentence, func(command string) string { return withIDs(command, step.IDs) })
	}
	return strings.Replace(sentence, "NODES", nameAll(step.Kind, step.IDs), 1)
}

// withClusterID puts the id of the cluster into a sentence, if that is known.
func withClusterID(sentence, id string) string {
	if id == "" {
		return sentence
	}
	return strings.Replace(sentence, clusterIDFlag, "--cluster-id="+shell.Word(id), 1)
}

// withIDs returns a match of commandWithID for some nodes: as one command if that takes several, or else as one for each.
func withIDs(command string, ids []int32) string {
	name := commandWithID.FindStringSubmatch(command)[1]
	var args []string
	for _, id := range ids {
		args = append(args, fmt.Sprint(id))
	}
	if takesSeveralIDs[name] {
		args = []string{strings.Join(args, " ")}
	}

	var commands []string
	for _, arg := range args {
		commands = append(commands, strings.Replace(strings.Trim(command, "`"), " ID", " "+arg, 1))
	}
	return listCommands(commands)
}

// fillInFirst is fillIn for advice that the operator has to weigh node by node, such as for one that will not return. Its
// commands are for the first node only, so that pasting them cannot hit the others.
func fillInFirst(sentence, kind string, ids []int32) string {
	if len(ids) == 0 {
		return ""
	}
	sentence = fillIn(sentence, Step{Kind: kind, IDs: ids[:1]})
	if len(ids) > 1 {
		sentence += " The same goes for " + nameAll(kind, ids[1:]) + "."
	}
	return sentence
}

// withCommands puts complete commands into a sentence. They replace its command with placeholders, or else follow it.
func withCommands(sentence string, commands []string) string {
	switch {
	case len(commands) == 0:
		return sentence
	case commandWithNames.MatchString(sentence):
		return commandWithNames.ReplaceAllLiteralString(sentence, listCommands(commands))
	}
	return sentence + " Run " + listCommands(commands) + "."
}

// listCommands returns the first maxCommands commands in backticks, and says if there are more.
func listCommands(commands []string) string {
	text := "`" + strings.Join(atMost(maxCommands, commands), "` and `") + "`"
	if len(commands) > maxCommands {
		text += " (and likewise for the others)"
	}
	return text
}
