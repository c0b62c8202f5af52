package main

// This file checks the form of each address on the command line before a command runs, so that a malformed one has the
// exit code of any other mistake there. It finds the addresses by their placeholders in the help.

import (
	"fmt"
	"reflect"
	"strings"

	"github.com/alecthomas/kong"

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/connect/client"
	"yakt/cmd/internal/dev"
)

// addressChecks has the check of one address for each placeholder. A placeholder that ends in listSuffix takes several.
var addressChecks = map[string]func(string) error{
	"HOST:PORT":     checkHostPort,
	"OLD-HOST:PORT": checkHostPort,
	"HOST:PORT|off": func(text string) error {
		if text == config.HealthOff {
			return nil
		}
		return checkHostPort(text)
	},
	"HOST[:PORT]": func(text string) error {
		_, err := dev.ParseAdvertised(text)
		return err
	},
	"ID/HOST:PORT": func(text string) error { return checkPeer(text, "/") },
	"ID@HOST:PORT": func(text string) error { return checkPeer(text, "@") },
}

const listSuffix = ",…"

// checkHostPort accepts port 0 and wildcards. A command that cannot use those refuses them itself.
func checkHostPort(text string) error {
	_, _, err := config.SplitListener(text)
	return err
}

func checkPeer(text, separator string) error {
	_, err := config.ParsePeer(text, separator)
	return err
}

// checkAddresses returns an error for the first malformed address among the flags and arguments of a command line.
func checkAddresses(line *kong.Context) error {
	for _, step := range line.Path {
		if argument := step.Positional; argument != nil {
			if err := checkAddressValue(argument.Name, argument.Target); err != nil {
				return err
			}
		}

		switch flag := step.Flag; {
		case flag == nil:
		case flag.Name == "server": // It also takes URLs.
			if err := (client.Flags{Server: flag.Target.String()}).CheckServer(); err != nil {
				return err
			}
		default:
			if err := checkAddressValue(flag.PlaceHolder, flag.Target); err != nil {
				return fmt.Errorf("--%s: %w", flag.Name, err)
			}
		}
	}
	return nil
}

// checkAddressValue checks the field of a flag or an argument, if its placeholder stands for addresses. An empty value
// passes, because most flags take it for their default.
func checkAddressValue(placeholder string, field reflect.Value) error {
	placeholder, isList := strings.CutSuffix(placeholder, listSuffix)
	check := addressChecks[placeholder]
	if check == nil {
		return nil
	}

	text := reflect.Indirect(field).String()
	entries := []string{text}
	if isList || text == "" {
		entries = config.SplitList(text)
	}
	for _, entry := range entries {
		if err := check(entry); err != nil {
			return err
		}
	}
	return nil
}
