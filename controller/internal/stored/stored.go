// Package stored keeps the state for which Kafka has no record. The state is in the configs of a broker that does not exist.
// Every broker and Apache's controller can read such records, and ignore them.
//
// keys.go lists each key with the type of its value. A [Key] is one config, and a [Family] has one config for each broker, topic
// or other subject. Configs are sorted by name, so a read visits only the keys that it asks for.
//
//	keys.go     the table of keys
//	formats.go  converts between values and their text
//
// The other files have the types of the values. Package goals combines the balancer's keys into one state.
package stored

import (
	"iter"
	"math"
	"strings"

	"yakt/controller/image"
	"yakt/records"
	"yakt/records/collections"
)

const (
	// BrokerID is the id of the broker whose configs hold the state. No such broker exists.
	BrokerID = math.MaxInt32
	// Resource is BrokerID as the name of a config resource.
	Resource = image.OwnResource
	// Prefix begins each key. It names the balancer, which was the first to store anything.
	Prefix = "yakt.balance."
)

// Key is a config with a value of the type V.
type Key[V any] struct {
	// Name is the name of the config, including Prefix.
	Name  string
	value *format[V]
}

func key[V any](name string, value *format[V]) Key[V] { return Key[V]{Prefix + name, value} }

// Get returns the value in an image. It returns false if there is none, or if this release does not understand it.
func (k Key[V]) Get(img *image.Image) (value V, ok bool) {
	text, isSet := img.Config(image.ConfigBroker, Resource, k.Name)
	if !isSet {
		return value, false
	}
	return k.Decode(text)
}

// OrZero is Get for a key whose absence means the zero value.
func (k Key[V]) OrZero(img *image.Image) V {
	value, _ := k.Get(img)
	return value
}

// Exists reports whether an image has the key, with any value.
func (k Key[V]) Exists(img *image.Image) bool {
	_, isSet := img.Config(image.ConfigBroker, Resource, k.Name)
	return isSet
}

// Decode returns the value that a text stands for. It returns the zero value and false for an invalid text.
func (k Key[V]) Decode(text string) (value V, ok bool) {
	if decoded, ok := k.value.decode(text); ok {
		return decoded, true
	}
	return value, false
}

// Encode returns the text that stands for a value.
func (k Key[V]) Encode(value V) string { return k.value.encode(value) }

// Set returns the record that stores a value.
func (k Key[V]) Set(value V) *records.Config { return Record(k.Name, new(k.Encode(value))) }

// Delete returns the record that deletes the key.
func (k Key[V]) Delete() *records.Config { return Record(k.Name, nil) }

// SetOrDelete is Set if keep is true, and otherwise Delete.
func (k Key[V]) SetOrDelete(value V, keep bool) *records.Config {
	if !keep {
		return k.Delete()
	}
	return k.Set(value)
}

// Family has one [Key] for each subject of the type S. The name of a key is the family's prefix, followed by the subject.
type Family[S comparable, V any] struct {
	// Prefix begins the name of each key. It includes the package's Prefix.
	Prefix  string
	subject *format[S]
	value   *format[V]
}

func family[S comparable, V any](prefix string, subject *format[S], value *format[V]) Family[S, V] {
	return Family[S, V]{Prefix + prefix, subject, value}
}

// Of returns the key of a subject.
func (f Family[S, V]) Of(subject S) Key[V] {
	return Key[V]{f.Prefix + f.subject.encode(subject), f.value}
}

// Subject returns the subject in the name of a config. It returns false if the config does not belong to the family.
func (f Family[S, V]) Subject(name string) (subject S, ok bool) {
	text, hasPrefix := strings.CutPrefix(name, f.Prefix)
	if !hasPrefix {
		return subject, false
	}
	return f.subject.decode(text)
}

// Decode returns the subject and the value of a config. It returns false unless that is a valid member of the family.
func (f Family[S, V]) Decode(name, text string) (subject S, value V, ok bool) {
	if subject, ok = f.Subject(name); ok {
		value, ok = f.value.decode(text)
	}
	return subject, value, ok
}

// Subjects iterates over the subjects that have a key in an image, in the order of the keys' names. It decodes no value.
func (f Family[S, V]) Subjects(img *image.Image) iter.Seq[S] {
	return func(yield func(S) bool) {
		for name := range WithPrefix(img, f.Prefix) {
			if subject, ok := f.Subject(name); ok && !yield(subject) {
				return
			}
		}
	}
}

// Any reports whether an image has a key of the family.
func (f Family[S, V]) Any(img *image.Image) bool {
	for name := range WithPrefix(img, f.Prefix) {
		if _, ok := f.Subject(name); ok {
			return true
		}
	}
	return false
}

// Read returns the valid values in an image, or nil if there are none. The caller may change the map.
func (f Family[S, V]) Read(img *image.Image) map[S]V {
	var all map[S]V
	for name, text := range WithPrefix(img, f.Prefix) {
		if subject, value, ok := f.Decode(name, text); ok {
			collections.Put(&all, subject, value)
		}
	}
	return all
}

// IsKey reports whether the name of a config belongs to the controller, and so to no broker.
func IsKey(name string) bool { return strings.HasPrefix(name, Prefix) }

// WithPrefix iterates over the names that begin with a prefix, with their undecoded values, by name.
func WithPrefix(img *image.Image, prefix string) iter.Seq2[string, string] {
	return func(yield func(string, string) bool) {
		for name, text := range img.ConfigsFrom(image.ConfigBroker, Resource, prefix) {
			if !strings.HasPrefix(name, prefix) || !yield(name, text) {
				return
			}
		}
	}
}

// AnyExcept reports whether an image has a key, known or not, that begins with none of some prefixes. These must be sorted.
func AnyExcept(img *image.Image, prefixes ...string) bool {
	firstFrom := func(from string) string {
		for name := range img.ConfigsFrom(image.ConfigBroker, Resource, from) {
			return name
		}
		return ""
	}

	name := firstFrom(Prefix)
	for _, prefix := range prefixes {
		if strings.HasPrefix(name, prefix) {
			name = firstFrom(prefix + "\xff") // This sorts after each name with the prefix.
		}
	}
	return IsKey(name)
}

// Record returns the record that stores a text under a name. With nil, it deletes the key.
func Record(name string, text *string) *records.Config {
	return &records.Config{ResourceType: image.ConfigBroker, ResourceName: Resource, Name: name, Value: text}
}
