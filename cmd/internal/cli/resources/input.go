package resources

// This file reads what a command must not or cannot get as an argument: a password, and the text of a file.

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"golang.org/x/term"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/cli/password"
)

// maxInputBytes limits a file. It is also the limit of a request.
const maxInputBytes = 1 << 20

// readText is cli.ReadText with that limit.
func readText(name string) (string, error) {
	text, err := cli.ReadText(name, maxInputBytes)
	if errors.Is(err, cli.ErrTooLarge) {
		return "", errors.New("the input is larger than 1 MiB; check the file, or split it")
	}
	return text, err
}

// interruptibly returns the result of a read, or an error once ctx ends. Nothing can end a read from a terminal.
func interruptibly(ctx context.Context, read func() ([]byte, error)) ([]byte, error) {
	var content []byte
	done := make(chan error, 1)
	go func() {
		var err error
		content, err = read()
		done <- err
	}()

	select {
	case err := <-done:
		return content, err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// readPassword returns the password in a file. Without a file it asks on the terminal, or else reads standard input.
func readPassword(ctx context.Context, file string) (string, error) {
	if file == cli.StandardInput && term.IsTerminal(int(os.Stdin.Fd())) {
		return askPassword(ctx)
	}

	text, err := readText(file)
	if err != nil {
		return "", fmt.Errorf("read the password: %w", err)
	}
	found, err := password.InFile(text)
	if errors.Is(err, password.ErrEmpty) {
		err = fmt.Errorf("%w; give one at the prompt, on standard input or with --password-file", err)
	}
	return found, err
}

// askPassword asks twice for a password on the terminal, without an echo.
func askPassword(ctx context.Context) (string, error) {
	terminal := int(os.Stdin.Fd())
	state, err := term.GetState(terminal)
	if err != nil {
		return "", err
	}

	// If Ctrl-C ended the process at once, the terminal's echo would stay off.
	ctx, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
	defer stop()
	defer term.Restore(terminal, state)

	var answers []string
	for _, prompt := range []string{"New password: ", "Repeat it: "} {
		fmt.Fprint(os.Stderr, prompt)
		answer, err := interruptibly(ctx, func() ([]byte, error) { return term.ReadPassword(terminal) })
		fmt.Fprintln(os.Stderr)
		if err != nil {
			return "", fmt.Errorf("read the password: %w", err)
		}
		answers = append(answers, string(answer))
	}
	if answers[0] != answers[1] {
		return "", errors.New("the two passwords differ; nothing has changed")
	}
	return answers[0], password.Check(answers[0])
}
