package oddrequests

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/wire/bounded"
)

// maxRequestBytes is the default of socket.request.max.bytes.
const maxRequestBytes = 8 << 20

// filling says how one list of a plausible request is filled. The values can be combined.
type filling int

const (
	// plain entries all repeat the plausible one.
	plain filling = 0
	// empty entries have kmsg's defaults, so they take the fewest bytes.
	empty filling = 1 << iota
	// distinct entries differ in their first name or number. The names are as short as possible.
	distinct
	// tagged entries have an unknown tagged field.
	tagged
	// longParent gives the topic around the list an unknown name that takes much room in an error message.
	longParent
	// excess fills the whole frame, and must so exceed the limit of entries. Without it, the list stops at that limit.
	excess
	// forwarded puts the request into an Envelope.
	forwarded
)

func (f filling) String() string {
	var words []string
	for i, word := range []string{"empty", "distinct", "tagged", "longParent", "excess", "forwarded"} {
		if f&(empty<<i) != 0 {
			words = append(words, word)
		}
	}
	if len(words) == 0 {
		return "repeated"
	}
	return strings.Join(words, "+")
}

// large describes a request that is as large as the limits allow.
type large struct {
	version int16
	// list is the path to the list that is filled, such as Topics.Partitions. Without one, the request gets tagged fields.
	list    string
	filling filling
}

func (l large) String() string { return fmt.Sprintf("v%d %s %v", l.version, l.list, l.filling) }

// fill enlarges a plausible request.
func (l large) fill(req kmsg.Request) {
	const roomForHeaders = 200
	const mostEntries = bounded.MaxEntries - 100 // The rest is for the known tagged fields of the plausible request.
	root := reflect.ValueOf(req).Elem()
	if l.list == "" {
		for tag := range uint32(mostEntries / entriesPerTag) {
			tagsOf(root).Set(unknownTag+tag, make([]byte, 16))
		}
		return
	}

	list := l.findList(root)
	entry := reflect.New(list.Type().Elem()).Elem()
	entry.Set(list.Index(0))
	if l.filling&empty != 0 {
		entry.SetZero()
	}
	if l.filling&tagged != 0 {
		tagsOf(entry).Set(unknownTag, nil)
	}
	setLength := func(length int) {
		list.Set(reflect.MakeSlice(list.Type(), length, length))
		for i := range length {
			list.Index(i).Set(entry)
			if l.filling&distinct != 0 {
				distinguish(list.Index(i), i)
			}
		}
	}

	setLength(1)
	firstBytes, firstEntries := measure(req)
	setLength(2)
	twoBytes, twoEntries := measure(req)

	more := (maxRequestBytes - roomForHeaders - firstBytes) / (twoBytes - firstBytes)
	if l.filling&excess == 0 && twoEntries > firstEntries {
		more = min(more, (mostEntries-firstEntries)/(twoEntries-firstEntries))
	}
	setLength(1 + more)
}

// findList follows the path, through the first entry of each list. It gives an empty list one.
func (l large) findList(parent reflect.Value) (list reflect.Value) {
	for name := range strings.SplitSeq(l.list, ".") {
		if list.IsValid() {
			parent = list.Index(0)
		}
		list = parent.FieldByName(name)
		if list.Len() == 0 {
			list.Set(reflect.MakeSlice(list.Type(), 1, 1))
		}
	}

	if l.filling&longParent != 0 {
		parent.FieldByName("Topic").SetString(strings.Repeat("\x01", 30_000))
	}
	return list
}

const (
	unknownTag = 100
	// entriesPerTag is what the manual says that a tagged field counts for.
	entriesPerTag = 4
)

func tagsOf(parent reflect.Value) *kmsg.Tags {
	return parent.FieldByName("UnknownTags").Addr().Interface().(*kmsg.Tags)
}

// distinguish writes a number into the first name, id or int32 of a value, and reports whether it has found one.
func distinguish(value reflect.Value, number int) bool {
	const digits = 128 // Each byte below this is valid UTF-8.
	name := string([]byte{byte(number % digits), byte(number / digits % digits), byte(number / digits / digits)})

	switch value.Kind() {
	case reflect.String:
		value.SetString(name)
	case reflect.Pointer:
		value.Set(reflect.ValueOf(new(name)))
	case reflect.Array:
		reflect.Copy(value, reflect.ValueOf("id"+name))
	case reflect.Int32, reflect.Int64:
		value.SetInt(int64(number))
	case reflect.Slice:
		value.Set(reflect.MakeSlice(value.Type(), 1, 1))
		return distinguish(value.Index(0), number)
	case reflect.Struct:
		for _, field := range value.Fields() {
			if distinguish(field, number) {
				return true
			}
		}
		return false
	default:
		return false
	}
	return true
}

// measure returns the bytes and the entries of a request, in its version.
func measure(req kmsg.Request) (size, entries int) {
	body := req.AppendTo(nil)
	decoded := kmsg.RequestForKey(req.Key())
	decoded.SetVersion(req.GetVersion())
	if err := decoded.ReadFrom(body); err != nil {
		panic(err)
	}
	return len(body), countEntries(reflect.ValueOf(decoded).Elem())
}

// countEntries counts by the rule in the manual.
func countEntries(value reflect.Value) (entries int) {
	switch value.Kind() {
	case reflect.Struct:
		if tags, isTags := value.Addr().Interface().(*kmsg.Tags); isTags {
			return entriesPerTag * tags.Len()
		}
		for declared, field := range value.Fields() {
			if !slices.Contains([]string{"Replicas", "NewISR"}, declared.Name) {
				entries += countEntries(field)
			}
		}
	case reflect.Slice:
		if value.Type().Elem().Kind() == reflect.Uint8 {
			return 0
		}
		for _, entry := range value.Seq2() {
			entries += 1 + countEntries(entry)
		}
	}
	return entries
}
