package health

import "yakt/controller/image"

// AllStates has the states of a partition, the worst first.
var AllStates = states

// States returns a function that gives a partition the state that Explain gives it, for one
// goroutine. With the zero Facts it judges by the image alone.
func States(img *image.Image, f Facts) func(*image.Topic, int32, *image.Partition) State {
	c := newCluster(img, f, Sight{})
	return func(t *image.Topic, id int32, p *image.Partition) State { return c.judge(t, id, p).state }
}
