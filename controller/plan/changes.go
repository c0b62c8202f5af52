package plan

import (
	"yakt/controller/image"
	"yakt/records"
)

// orderedChanges collects the changes of partitions that one request makes, and tells the state
// that they lead to.
//
// A request can name a partition several times. A change record holds only what differs from the
// state before it, so each entry must start from the result of the earlier ones. Two records from
// the same state would add up to a state that neither entry asked for, or that brokers cannot replay.
type orderedChanges struct {
	// edit is a private copy of the view's image, on which the records so far have been replayed.
	edit *image.Edit
	// records has the changes so far, in their order.
	records []records.Record
}

// orderedChanges returns an empty list of changes on top of the view.
func (v *View) orderedChanges() *orderedChanges {
	return &orderedChanges{edit: v.Image.Edit()}
}

// partition returns a partition of one of the view's topics, as the changes so far leave it.
func (o *orderedChanges) partition(t *image.Topic, id int32) (image.Partition, bool) {
	changed, _ := o.edit.View().Topic(t.ID) // No change of a partition deletes its topic.
	return changed.Partition(id)
}

// add appends the record of a change, unless it changes nothing.
func (o *orderedChanges) add(c *partitionChange) {
	r := c.buildRecord()
	if r == nil {
		return
	}

	offset := o.edit.View().EndOffset()
	o.edit.Replay(r, offset)
	o.records = append(o.records, r)
}
