//go:build linux

package hunt

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"
)

// health is what the hunt reads of `yakt status`.
type health struct {
	Verdict     string
	Summary     string
	Checks      []healthCheck
	Controllers []struct {
		ID     int32
		State  string
		Detail string
	}
}

// healthCheck is something that `yakt status` has found.
type healthCheck struct {
	Code   string
	Remedy string
	Steps  []remedyStep
}

// remedyStep is one action of a remedy, for the nodes with these ids.
type remedyStep struct {
	Action string
	IDs    []int32
}

func (h health) codes() string {
	var codes []string
	for _, found := range h.Checks {
		codes = append(codes, found.Code)
	}
	return strings.Join(codes, " ")
}

func (m *machine) health(ctx context.Context) (health, error) {
	body, err := m.get(ctx, "/v1/health")
	if err != nil {
		return health{}, err
	}
	var h health
	err = json.Unmarshal(body, &h)
	return h, err
}

// saysOK returns an error unless the verdict of a node is ok.
func (m *machine) saysOK(ctx context.Context) error {
	h, err := m.health(ctx)
	if err != nil {
		return fmt.Errorf("%v gives no status: %w", m, err)
	}
	if h.Verdict != "ok" {
		return fmt.Errorf("the status of %v is a %s (%s): %s", m, h.Verdict, h.codes(), h.Summary)
	}
	return nil
}

// saysYes returns an error unless a node says that a controller can stop.
func (m *machine) saysYes(ctx context.Context, controller *machine) error {
	body, err := m.get(ctx, fmt.Sprint("/v1/can-stop?ids=", controller.id))
	if err != nil {
		return fmt.Errorf("%v does not say whether %v can stop: %w", m, controller, err)
	}
	var stop struct{ Answer, Summary string }
	if err := json.Unmarshal(body, &stop); err != nil {
		return err
	}
	if stop.Answer != "yes" {
		return fmt.Errorf("%v answers the stop of %v with %q: %s", m, controller, stop.Answer, stop.Summary)
	}
	return nil
}

// commandSaysOK returns an error unless `yakt status` exits with 0 on the machine of a controller.
func (c *cluster) commandSaysOK(m *machine) error {
	_, err := c.yaktAt(m, "status")
	return err
}

// commandSaysYes returns an error unless `yakt can-stop` exits with 0 for a controller.
func (c *cluster) commandSaysYes(m *machine) error {
	_, err := c.yaktAt(m, "can-stop", fmt.Sprint(m.id))
	return err
}

// allServe returns an error unless a node is ready, and says that all controllers serve.
func (c *cluster) allServe(m *machine) error {
	if _, err := m.get(c.ctx, "/readyz"); err != nil {
		return fmt.Errorf("%v is not ready: %w", m, err)
	}
	h, err := m.health(c.ctx)
	if err != nil || len(h.Controllers) != len(c.controllers) {
		return fmt.Errorf("%v knows the controllers %v (%v)", m, h.Controllers, err)
	}
	for _, other := range h.Controllers {
		if other.State != "serves" {
			return fmt.Errorf("%v says of controller %d: %s", m, other.ID, other.Detail)
		}
	}
	return nil
}

// askAll asks nodes at the same time, and returns what they say.
func askAll[T any](nodes []*machine, ask func(*machine) []T) []T {
	answers := make([][]T, len(nodes))
	var asking sync.WaitGroup
	for i, m := range nodes {
		asking.Go(func() { answers[i] = ask(m) })
	}
	asking.Wait()
	return slices.Concat(answers...)
}

// firstError asks nodes at the same time, and returns the error of the first one that has any.
func firstError(nodes []*machine, ask func(*machine) error) error {
	for _, err := range askAll(nodes, func(m *machine) []error { return []error{ask(m)} }) {
		if err != nil {
			return err
		}
	}
	return nil
}

// claims returns the ways in which nodes say that all is well.
func (c *cluster) claims(nodes []*machine) []string {
	return askAll(nodes, func(m *machine) (claims []string) {
		if _, err := m.get(c.ctx, "/readyz"); err == nil {
			claims = append(claims, "/readyz of "+m.name)
		}
		if m.saysOK(c.ctx) == nil {
			claims = append(claims, "status of "+m.name)
		}
		return claims
	})
}

// permission is a yes of can-stop.
type permission struct{ by, to *machine }

// permissions asks some nodes whether each controller can stop.
func (c *cluster) permissions(nodes []*machine) []permission {
	return askAll(nodes, func(by *machine) []permission {
		return askAll(c.controllers, func(to *machine) []permission {
			if by.saysYes(c.ctx, to) != nil {
				return nil
			}
			return []permission{{by, to}}
		})
	})
}
