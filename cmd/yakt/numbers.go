package main

import (
	"errors"
	"fmt"
	"reflect"
	"strings"

	"github.com/alecthomas/kong"

	"yakt/cmd/internal/cli"
)

// numberMappers make each number on the command line decimal. kong would read 020 as 16.
func numberMappers() []kong.Option {
	options := []kong.Option{
		kong.NamedMapper("percent", decimalMapper{unit: "%"}),
		kong.TypeMapper(reflect.TypeFor[[]int32](), decimalMapper{}),
	}
	for _, number := range []reflect.Type{reflect.TypeFor[int](), reflect.TypeFor[int32](), reflect.TypeFor[uint32]()} {
		options = append(options, kong.TypeMapper(number, decimalMapper{}))
	}
	return options
}

// decimalMapper reads a number, or a list of them that is separated by spaces or commas.
type decimalMapper struct{ unit string } // which may follow

// Decode implements kong.Mapper.
func (n decimalMapper) Decode(ctx *kong.DecodeContext, target reflect.Value) error {
	if target.Kind() != reflect.Slice {
		token, err := ctx.Scan.PopValue("number")
		if err != nil {
			return err
		}
		return n.set(target, token.String())
	}
	for _, token := range ctx.Scan.PopWhile(kong.Token.IsValue) {
		for _, text := range cli.Entries(token.String()) {
			target.Set(reflect.Append(target, reflect.Zero(target.Type().Elem())))
			if err := n.set(target.Index(target.Len()-1), text); err != nil {
				return err
			}
		}
	}
	if target.Len() == 0 {
		return errors.New("expected at least one number")
	}
	return nil
}

func (n decimalMapper) set(target reflect.Value, text string) error {
	if target.Kind() == reflect.Pointer {
		target.Set(reflect.New(target.Type().Elem()))
		target = target.Elem()
	}
	value, err := cli.Decimal(strings.TrimSuffix(text, n.unit), 64)
	switch {
	case err == nil && target.CanInt() && !target.OverflowInt(value):
		target.SetInt(value)
	case err == nil && target.CanUint() && value >= 0 && !target.OverflowUint(uint64(value)):
		target.SetUint(uint64(value))
	default:
		return fmt.Errorf("%.40q is not a whole number in the range of this value", text)
	}
	return nil
}
