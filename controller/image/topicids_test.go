package image_test

import (
	"testing"

	"yakt/controller/image"
	"yakt/records"
)

// All ids here have the same first half, which random ones never do.
func TestTopicsWithSimilarIDsStayApart(t *testing.T) {
	want := func(i *image.Image, names ...string) {
		t.Helper()
		for n, name := range names {
			topic, found := i.Topic(id(byte(n)))
			if found != (name != "") || found && topic.Name != name {
				t.Errorf("id %d has the topic %+v, want %q", n, topic, name)
			}
		}
	}
	create := func(n byte, name string) records.Record { return &records.Topic{Name: name, TopicID: id(n)} }
	remove := func(n byte) records.Record { return &records.RemoveTopic{TopicID: id(n)} }

	three := replay(new(image.Image), create(0, "a"), create(1, "b"), create(2, "c"))
	want(three, "a", "b", "c", "")

	mustPanic(t, three, create(0, "twin"))
	mustPanic(t, three, create(1, "twin"))

	withoutFirst := replay(three, remove(0))
	want(withoutFirst, "", "b", "c", "")
	mustPanic(t, withoutFirst, create(1, "twin"))

	want(replay(withoutFirst, create(3, "d"), remove(1)), "", "", "c", "d")
	want(three, "a", "b", "c", "")
}
