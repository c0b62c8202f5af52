package client

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestRetryRepeatsOnlyWhatMayBeRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		attempts, refused := 0, errors.New("refused")
		err := Retry(t.Context(), func() (again bool, _ error) {
			attempts++
			return attempts < 3, refused
		})
		if attempts != 3 || err != refused {
			t.Errorf("%d attempts, %v", attempts, err)
		}
	})
}

func TestRetryKeepsTheReasonWhenTheDeadlineCutsAnAttemptShort(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		attempts := 0
		err := Retry(ctx, func() (again bool, _ error) {
			if attempts++; attempts == 1 {
				return true, errNoLeader
			}
			<-ctx.Done()
			return true, ctx.Err()
		})
		if err != errNoLeader {
			t.Error(err)
		}
	})
}

func TestAskEndsAtAFinalError(t *testing.T) {
	c := &Client{Servers: []string{"c", "a"}}
	c.AddServers("a", "b")
	c.Prefer("a", "b")
	var asked []string
	refused := errors.New("refused")
	err := c.Ask(t.Context(), func(_ context.Context, addr string) error {
		if asked = append(asked, addr); addr == "b" {
			return Final{refused}
		}
		return errNoLeader
	})
	if err != refused || !slices.Equal(asked, []string{"a", "b"}) || len(c.Servers) != 3 {
		t.Errorf("asked %q of %q: %v", asked, c.Servers, err)
	}
}

func TestListWithoutAServerIsRefused(t *testing.T) {
	for _, list := range []string{",", " ", " , "} {
		if _, err := (Flags{Server: list}).OrLocal().Client(); err != ErrNoServer {
			t.Errorf("%q: %v", list, err)
		}
	}
}
