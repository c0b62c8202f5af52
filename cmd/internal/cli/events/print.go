package events

// This file prints the events of a cluster's history in one of three forms: as a line for people, as a line of JSON, or
// with --recreate as a shell script that creates deleted topics again. Clients choose parts of an event's text, so all
// forms escape the characters that would act on a terminal.

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/connect/client"
	"yakt/controller/events"
	"yakt/records/text/escape"
)

// print prints and counts some events. It returns the error of the last one, since the writer keeps its first error.
func (r *reader) print(all ...events.Event) (err error) {
	for _, event := range all {
		r.printed++
		err = r.write(event)
	}
	return err
}

// write writes one event in the form that the flags ask for. In a script, the line for people becomes a comment.
func (r *reader) write(event events.Event) (err error) {
	switch {
	case r.flags.JSON:
		err = cli.WriteJSON(r.out, event, "")
	case r.flags.Recreate && event.Type == events.TopicDeleted:
		_, err = fmt.Fprintf(r.out, "# %s\n%s\n", formatEvent(event), recreateCommand(event, r.flags.Flags))
	case r.flags.Recreate:
		_, err = fmt.Fprintln(r.out, "#", formatEvent(event))
	default:
		_, err = fmt.Fprintln(r.out, formatEvent(event))
	}
	return err
}

// recreateCommand returns the command that creates a deleted topic again, or a comment that says why there is none.
func recreateCommand(deletion events.Event, cluster client.Flags) string {
	command := deletion.Recreation()
	if command == "" {
		return "# Cannot recreate this topic: an earlier YAKt release did not record its settings, or you need DescribeConfigs on it."
	}
	return escape.Text(cluster.CompleteCommand(command))
}

// formatEvent returns an event as one line for a terminal: its time, its id, what has happened, and at whose request.
func formatEvent(event events.Event) string {
	var author []string
	if event.Principal != "" {
		author = append(author, "by "+event.Principal)
	}
	if event.Address != "" {
		author = append(author, "from "+event.Address)
	}
	if event.ForwardedBy != "" {
		author = append(author, "through "+event.ForwardedBy)
	}
	// Anyone can choose a client id. It comes last and in quotes, so that it cannot pass for one of the other parts.
	if event.ClientID != "" {
		author = append(author, "with client "+strconv.Quote(event.ClientID))
	}

	text := fmt.Sprintf("%s  %-9s %s", event.Time.Local().Format(time.RFC3339), event.ID, event.Text)
	if len(author) > 0 {
		text += "  (" + strings.Join(author, " ") + ")"
	}
	return escape.Text(text)
}
