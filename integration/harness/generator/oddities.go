package generator

import (
	"math"
	"reflect"
	"strings"
)

var (
	// oddTexts has texts that Java and Go read differently, or that have a meaning in some syntax.
	oddTexts = []string{
		"", " ", "\x00", "a\nb", ",", ":", "=", "*", "%", "%zz", "/", "..", "\"", "\\", "<default>", "${env:HOME}",
		"é", "\u00a0", "\ufffd", "😀", "٣",
		strings.Repeat("a", math.MaxInt16), strings.Repeat("é", math.MaxInt16/2),
	}
	oddFloats = []float64{
		0, -1, 0.5, 1e-300, 1 + 1e-7, math.MaxInt32, math.MaxInt32 + 1, math.MaxInt64, math.MaxFloat64,
		math.Inf(1), math.NaN(),
	}
)

// addOddity repeats an entry of a request, or gives one of its fields an odd value.
func (g *Generator) addOddity(request reflect.Value) {
	var found parts
	found.collect(request)
	if len(found.lists) > 0 && g.oneIn(2) {
		g.repeatEntry(pick(g, found.lists...))
		return
	}
	if len(found.values) > 0 {
		g.makeOdd(pick(g, found.values...))
	}
}

// parts has the parts of a request, at any depth.
type parts struct {
	lists  []reflect.Value // those with at least one entry
	values []reflect.Value
}

func (p *parts) collect(v reflect.Value) {
	if !v.CanSet() {
		return
	}
	switch v.Kind() {
	case reflect.Struct:
		for i := range v.NumField() {
			p.collect(v.Field(i))
		}
		return
	case reflect.Slice:
		if v.Len() > 0 {
			p.lists = append(p.lists, v)
		}
		for i := range v.Len() {
			p.collect(v.Index(i))
		}
	case reflect.Pointer:
		p.collect(v.Elem())
	}
	p.values = append(p.values, v)
}

// repeatEntry appends an entry of a list again. The copy may get one field of another entry, so that
// it names the same thing but asks for something else.
func (g *Generator) repeatEntry(list reflect.Value) {
	entry := func() reflect.Value { return list.Index(g.random.IntN(list.Len())) }
	repeated := reflect.New(list.Type().Elem()).Elem()
	repeated.Set(entry())
	if repeated.Kind() == reflect.Struct && g.oneIn(2) {
		field := g.random.IntN(repeated.NumField())
		repeated.Field(field).Set(entry().Field(field))
	}
	list.Set(reflect.Append(list, repeated))
}

func (g *Generator) makeOdd(v reflect.Value) {
	switch v.Kind() {
	case reflect.String:
		v.SetString(g.oddText(v.String()))
	case reflect.Float64:
		v.SetFloat(pick(g, oddFloats...))
	case reflect.Slice, reflect.Pointer:
		v.SetZero()
	default:
		g.fill(v, "")
	}
}

// oddText returns a variation of a text, or another text.
func (g *Generator) oddText(text string) string {
	odd := pick(g, oddTexts...)
	result := pick(g, odd, odd+text, text+odd, " "+text, text+" ", text+","+text, strings.ToUpper(text), "+"+text, "0"+text)
	if len(result) > math.MaxInt16 {
		return odd // no request can carry it
	}
	return result
}
