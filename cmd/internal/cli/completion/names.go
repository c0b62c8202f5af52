package completion

// This file finds the names of topics and policies.

import (
	"context"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"yakt/cmd/internal/cli/resources"
	"yakt/cmd/internal/connect/client"
	"yakt/controller/image"
	"yakt/controller/report"
)

// Timeout is the longest time for which Tab should block the shell while a cluster does not answer.
const Timeout = 2 * time.Second

// topicPlaceholder is what the help calls an argument or the value of a flag that names a topic.
const topicPlaceholder = "TOPIC"

// topicNames asks the cluster that the command would use for its topics. After any failure, it returns none.
func (l commandLine) topicNames(ctx context.Context, typed string) []string {
	if findFlag(l.command, "--server") == nil {
		return nil
	}

	// The deadline of ctx ends the request earlier than this timeout.
	flags := client.Flags{Server: expand(l.flags["server"]), CommandConfig: expand(l.flags["command-config"]), Timeout: time.Minute}
	names, _ := resources.TopicNames(ctx, flags, typed)

	// The shell inserts a suggestion without quotes. A valid name has no character that is special to it.
	return slices.DeleteFunc(names, func(name string) bool { return image.CheckTopicName(name) != nil })
}

// expand does for a word what the shell has not done yet: it removes quotes, and replaces ~ and exported variables.
func expand(word string) string {
	if rest, ok := strings.CutPrefix(word, "~/"); ok {
		word = "$HOME/" + rest
	}
	if !strings.HasPrefix(word, "'") {
		word = os.ExpandEnv(word)
	}
	return strings.NewReplacer(`"`, "", "'", "", `\ `, " ").Replace(word)
}

// policyNames returns the name of each policy, with the = that follows it. They are the same in each cluster.
func policyNames() []string {
	var words []string
	policies := report.PoliciesOf(&image.Image{}, time.Time{}, func(string) bool { return false })
	for _, name := range slices.Sorted(maps.Keys(policies.Values)) {
		words = append(words, name+"=")
	}
	return words
}
