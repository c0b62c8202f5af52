package main

// This file makes each number on the command line decimal. The parser, kong, would read 020 as octal, and a command
// would then act on broker 16. It also lets a time be given in days.

import (
	"errors"
	"fmt"
	"reflect"
	"strings"
	"time"

	"github.com/alecthomas/kong"

	"yakt/cmd/internal/cli"
	"yakt/records/text/printed"
)

// numberMappers returns the options with which kong uses a decimalMapper for each type of number that the commands
// have, and for fields with the tag type:"percent". kong chooses by the exact type, so a flag of a further integer
// type needs a line here.
func numberMappers() []kong.Option {
	return []kong.Option{
		kong.NamedMapper("percent", decimalMapper{unit: "%"}),
		kong.TypeMapper(reflect.TypeFor[[]int32](), decimalMapper{}),
		kong.TypeMapper(reflect.TypeFor[int](), decimalMapper{}),
		kong.TypeMapper(reflect.TypeFor[int16](), decimalMapper{}),
		kong.TypeMapper(reflect.TypeFor[int32](), decimalMapper{}),
		kong.TypeMapper(reflect.TypeFor[int64](), decimalMapper{}),
		kong.TypeMapper(reflect.TypeFor[uint32](), decimalMapper{}),
		kong.TypeMapper(reflect.TypeFor[time.Duration](), kong.MapperFunc(decodeDuration)),
	}
}

// decodeDuration reads a time such as 30s or 1d into the field of a flag.
func decodeDuration(ctx *kong.DecodeContext, target reflect.Value) error {
	token, err := ctx.Scan.PopValue("duration")
	if err != nil {
		return err
	}
	duration, err := printed.ParseDuration(token.String())
	if err != nil {
		return fmt.Errorf("%.40q is not a duration; write it like 30s, 1h30m or 1d", token.String())
	}
	target.SetInt(int64(duration))
	return nil
}

// decimalMapper reads a number, or a list of them that is separated by spaces or commas.
type decimalMapper struct {
	// unit is a suffix that a number may have, such as "%".
	unit string
}

// Decode implements kong.Mapper. target is the field of the flag or the argument.
func (m decimalMapper) Decode(ctx *kong.DecodeContext, target reflect.Value) error {
	if target.Kind() == reflect.Slice {
		return m.decodeList(ctx, target)
	}

	token, err := ctx.Scan.PopValue("number")
	if err != nil {
		return err
	}
	return m.set(target, token.String())
}

// decodeList appends the numbers in all words up to the next flag or NAME=VALUE to a slice.
func (m decimalMapper) decodeList(ctx *kong.DecodeContext, list reflect.Value) error {
	zero := reflect.Zero(list.Type().Elem())
	belongsToList := func(token kong.Token) bool { return token.IsValue() && !strings.Contains(token.String(), "=") }
	for _, token := range ctx.Scan.PopWhile(belongsToList) {
		for _, text := range cli.Entries(token.String()) {
			list.Set(reflect.Append(list, zero))
			last := list.Index(list.Len() - 1)
			if err := m.set(last, text); err != nil {
				return err
			}
		}
	}

	if list.Len() == 0 {
		return errors.New("expected at least one number")
	}
	return nil
}

// set parses a number into target, which is an integer or a pointer to one.
func (m decimalMapper) set(target reflect.Value, text string) error {
	if target.Kind() == reflect.Pointer {
		target.Set(reflect.New(target.Type().Elem()))
		target = target.Elem()
	}

	value, err := cli.Decimal(strings.TrimSuffix(text, m.unit), 64)
	if err != nil || !fitsInto(target, value) {
		return fmt.Errorf("%.40q is not a whole number, or is out of range", text)
	}

	if target.CanInt() {
		target.SetInt(value)
	} else {
		target.SetUint(uint64(value))
	}
	return nil
}

// fitsInto reports whether the type of target can hold a value.
func fitsInto(target reflect.Value, value int64) bool {
	if target.CanInt() {
		return !target.OverflowInt(value)
	}
	return target.CanUint() && value >= 0 && !target.OverflowUint(uint64(value))
}
