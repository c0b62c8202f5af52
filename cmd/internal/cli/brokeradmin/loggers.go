package brokeradmin

// This file has `yakt brokers log-level`.

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"yakt/cmd/internal/cli"
	"yakt/records/text/shell"
)

// logLevels are the levels that brokers accept.
var logLevels = []string{"FATAL", "ERROR", "WARN", "INFO", "DEBUG", "TRACE"}

// LogLevel shows or changes the levels of a broker's loggers.
type LogLevel struct {
	Connection
	cli.Format
	ID     int32  `arg:"" name:"ID" help:"The id of a broker."`
	Logger string `arg:"" optional:"" name:"LOGGER" help:"A logger, such as kafka.request.logger or root. Without LEVEL, a part of a name is enough."`
	Level  string `arg:"" optional:"" name:"LEVEL" help:"The new level: fatal, error, warn, info, debug or trace."`
	Reset  bool   `help:"Let the logger inherit its level."`
}

// Help implements kong.HelpProvider.
func (*LogLevel) Help() string {
	return `A level lasts until the broker restarts. After a change, the command prints how to undo it. For example:

    yakt brokers log-level 101 kafka.request.logger debug`
}

// Run implements cli.Command.
func (c *LogLevel) Run(ctx context.Context, _ io.Writer) (cli.Result, error) {
	if err := c.check(); err != nil {
		return nil, err
	}
	changes := c.Reset || c.Level != ""
	connection := c.Connection
	if !changes {
		connection = connection.ReadOnly()
	}
	cluster, err := connection.Open(ctx)
	if err != nil {
		return nil, err
	}
	defer cluster.Close()

	loggers, err := cluster.describe(ctx, loggersOf(c.ID))
	if err != nil {
		return nil, err
	}
	if changes {
		return c.change(ctx, cluster, loggers)
	}

	list := loggerList{Broker: c.ID, Loggers: map[string]string{}}
	for name, level := range loggers {
		if strings.Contains(strings.ToLower(name), strings.ToLower(c.Logger)) {
			list.Loggers[name] = level.value
		}
	}
	if len(list.Loggers) == 0 {
		return nil, c.unknownLogger()
	}
	return list, nil
}

func (c *LogLevel) check() error {
	switch {
	case c.Reset && (c.Logger == "" || c.Level != ""):
		return errors.New("--reset needs a logger, and no level")
	case c.Reset && c.Logger == "root":
		return errors.New("the logger root has no level to inherit; give it one, such as info")
	case c.Level != "" && !slices.Contains(logLevels, strings.ToUpper(c.Level)):
		return fmt.Errorf("%.40q is not a level; use one of %s", c.Level, strings.ToLower(cli.List(logLevels)))
	}
	return nil
}

func (c *LogLevel) unknownLogger() error {
	list := shell.Command("brokers log-level", []string{fmt.Sprint(c.ID)}, c.BrokerFlags()...)
	return fmt.Errorf("broker %d has no logger %.200q; `%s` lists them", c.ID, c.Logger, list)
}

// change sets or resets the level, and reads it back, since only the broker knows what a logger inherits.
func (c *LogLevel) change(ctx context.Context, cluster *Cluster, loggers map[string]setting) (cli.Result, error) {
	before, exists := loggers[c.Logger]
	if !exists {
		return nil, c.unknownLogger()
	}

	edits := Edits{c.Logger: nil}
	if !c.Reset {
		edits[c.Logger] = new(strings.ToUpper(c.Level))
	}
	if err := cluster.alter(ctx, loggersOf(c.ID), edits, false); err != nil {
		return nil, err
	}
	loggers, err := cluster.describe(ctx, loggersOf(c.ID))
	if err != nil {
		return nil, fmt.Errorf("the level has changed from %s, but cannot be read: %w", before.value, err)
	}

	result := levelChange{Broker: c.ID, Logger: c.Logger, Before: before.value, Level: loggers[c.Logger].value}
	// --reset is no undo, because it also drops a level that the broker's log4j file has set.
	if result.Before != result.Level && slices.Contains(logLevels, result.Before) {
		args := []string{fmt.Sprint(c.ID), c.Logger, strings.ToLower(result.Before)}
		result.Next = fmt.Sprintf("To undo this, run `%s`.", shell.Command("brokers log-level", args, c.BrokerFlags()...))
	}
	return result, nil
}

// loggerList has the level of each logger by name.
type loggerList struct {
	Broker  int32             `json:"brokerId"`
	Loggers map[string]string `json:"loggers"`
}

func (l loggerList) Text(w io.Writer) {
	table := cli.NewTable(w)
	cli.PrintRow(table, "LEVEL", "LOGGER")
	for _, name := range slices.Sorted(maps.Keys(l.Loggers)) {
		cli.PrintRow(table, l.Loggers[name], name)
	}
	table.Flush()
}

// levelChange is the result of a change.
type levelChange struct {
	Broker int32  `json:"brokerId"`
	Logger string `json:"logger"`
	Before string `json:"previousLevel"`
	Level  string `json:"level"`
	Next   string `json:"next,omitempty"`
}

func (l levelChange) Text(w io.Writer) {
	cli.Line(w, "The logger %s of broker %d has the level %s (was %s), until the broker restarts.", l.Logger, l.Broker, l.Level, l.Before)
	if l.Next != "" {
		cli.Line(w, "%s", l.Next)
	}
}
