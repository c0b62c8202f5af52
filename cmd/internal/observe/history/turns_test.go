package history

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"yakt/controller/events"
	"yakt/controller/image"
	"yakt/wire/shares"
)

func TestOnlyTheQueriesOfClientsWaitForAProcessor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := open(t, t.TempDir(), new(image.Image))
		l.createReplicated(1, 1)
		for range shares.Processors().Limit() {
			if err := shares.TakeProcessor(t.Context()); err != nil {
				t.Fatal(err)
			}
			defer shares.ReturnProcessor()
		}

		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		ofClient := make(chan error)
		go func() {
			_, err := l.Read(ctx, events.Query{})
			ofClient <- err
		}()
		time.Sleep(time.Minute) // virtual

		found, err := events.LastChanges(ctx, l, "t0", []int32{0}, nil)
		if err != nil || len(found.Events) != 1 {
			t.Errorf("the lookup has found %+v, %v; want the creation of the topic", found, err)
		}
		if err := <-ofClient; !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("the client's query has ended with %v, although no processor was free", err)
		}
	})
}
