package migration

// The nodes carry out a take-over or a rollback by themselves, and the command only waits for them. This file tells an
// operator who presses Ctrl-C that it has cancelled nothing.

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"yakt/cmd/internal/cli"
)

// reportInterruption calls run, and ends its context at a signal. If run then fails, the error says that the named work
// goes on without the command.
func reportInterruption(ctx context.Context, work string, run func(context.Context) (cli.Result, error)) (cli.Result, error) {
	ctx, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
	defer stop()

	result, err := run(ctx)
	if err != nil && ctx.Err() != nil {
		return nil, fmt.Errorf("stopped waiting; if the %s has begun, it continues without this command\n`yakt migrate status` shows its "+
			"progress", work)
	}
	return result, err
}
