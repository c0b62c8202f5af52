// Package cli has what all commands share. A command returns a Result, and Execute prints it as
// text or JSON. The packages below have the commands, one package for each group.
package cli

// This file has the contract between a subcommand and the program. The library kong parses the command line into the
// fields of a Command, Execute runs it and prints its Result, and package main turns the error into an exit code.

import (
	"bytes"
	"context"
	"errors"
	"io"

	"yakt/cmd/internal/connect/client"
	"yakt/records/text/escape"
)

// A Command is a struct with the flags and arguments of a subcommand, in the tags of kong.
type Command interface {
	// Run does the work, and reports on screen what the operator must know meanwhile. It may return
	// a result, an error, both or neither.
	Run(ctx context.Context, screen io.Writer) (Result, error)
	outputFormat
}

// outputFormat is Format or OwnFormat, one of which each command embeds.
type outputFormat interface{ wantsJSON() bool }

// A Result is what a command has found or done. Its JSON is that of encoding/json.
type Result interface {
	// Text writes the result for people. It need not check for errors, since Execute collects the text and then prints it.
	Text(w io.Writer)
}

// A Stream is a result that writes itself piece by piece, as text or as JSON. No Completer sees it, because it may be data.
type Stream func(stdout io.Writer) error

// Text implements Result, and does nothing. Execute calls the function instead.
func (Stream) Text(io.Writer) {}

// Exit is an error that sets the exit code of the process.
type Exit struct {
	Code int
	// Err is the error to print. It is nil if the result has said everything.
	Err error
}

func (e Exit) Error() string {
	if e.Err == nil {
		return ""
	}
	return e.Err.Error()
}

func (e Exit) Unwrap() error { return e.Err }

// Format gives the flag --json to each command that embeds it.
type Format struct {
	JSON bool `help:"Print the result as JSON. Progress then goes to standard error."`
}

func (f Format) wantsJSON() bool { return f.JSON }

// OwnFormat is for a command whose result is never converted to JSON.
type OwnFormat struct{}

func (OwnFormat) wantsJSON() bool { return false }

// Execute runs a command and prints its result, even if the command has also failed. It returns the errors of both steps.
// The progress, the result and the errors pass through complete.
func Execute(ctx context.Context, command Command, stdout, stderr io.Writer, complete Completer) error {
	asJSON := command.wantsJSON()

	// With --json, standard output has nothing but the result, so that a program can parse it.
	screen := stdout
	if asJSON {
		screen = stderr
	}

	result, err := command.Run(ctx, completingWriter{screen, complete})
	err = diagnose(ctx, err)
	if result != nil {
		printErr := printResult(stdout, result, asJSON, complete)
		err = errors.Join(err, diagnose(ctx, printErr)) // A Stream talks to the cluster while it prints.
	}
	return complete.inError(err)
}

// diagnose replaces the error of a command by its real cause, if another request finds one. It keeps the exit code. Execute
// sends that request once, after the command has failed, so that no retry loop repeats it.
func diagnose(ctx context.Context, err error) error {
	cause := client.Cause(ctx, err)
	if cause == nil {
		return err
	}
	if exit, ok := errors.AsType[Exit](err); ok {
		return Exit{Code: exit.Code, Err: cause}
	}
	return cause
}

// printResult writes a result as text or as indented JSON. A Stream chooses its format itself.
func printResult(stdout io.Writer, result Result, asJSON bool, complete Completer) error {
	if stream, ok := result.(Stream); ok {
		return stream(stdout)
	}
	if asJSON {
		return complete.WriteJSON(stdout, result, "  ")
	}

	var text bytes.Buffer // Unlike a strings.Builder, it doubles, so it copies a long table only a few times.
	result.Text(&text)
	if text.Len() == 0 {
		return nil
	}

	// Most results quote other nodes. Escaping the whole text keeps their control characters from the terminal, even if
	// a command prints a field as it is.
	_, err := io.WriteString(stdout, escape.Lines(complete(text.String())))
	return err
}
