package logaccess

// This file has one check of a broker. It opens a new connection, learns as whom the broker knows it, and asks for its
// permissions on one topic of each class. For a sample of others, it also sends the requests of an election.

import (
	"context"
	"slices"
	"time"

	"yakt/cmd/internal/connect/brokerclient"
	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/controller/report"
	"yakt/records"
)

const (
	// routeTimeout limits the requests on one route, and identityTimeout the one among them that needs an active controller.
	routeTimeout    = 20 * time.Second
	identityTimeout = 5 * time.Second

	// A sample has at most this many topics, and ends once they have this many partitions, which the response lists.
	maxSampleTopics     = 100
	maxSamplePartitions = 2000
	// maxDeniedTopics limits LogAccess.DeniedTopics. With more, the ACLs evidently do not say what the broker allows.
	maxDeniedTopics = 100
)

// check is one check of a broker.
type check struct {
	checker *Checker
	// img is the present metadata, and settled is what the broker has surely applied.
	img, settled *image.Image
	broker       *image.Broker
	// before is the state after the previous check.
	before brokerState
}

type result struct {
	// err says why the broker could not be asked. The other fields are then empty.
	err    error
	access report.LogAccess
	// denials counts the topics that the broker has denied.
	denials int
	// isIncomplete says that a repeat may soon confirm more.
	isIncomplete bool
	// cursor is where the next sample begins.
	cursor string
}

// run tries the routes to the broker until one denies nothing. It makes the best one that of all queries, and returns its result.
func (c *check) run(ctx context.Context) (best result) {
	routes := c.checker.Client.Routes(c.broker)
	bestRoute := routes[0]
	for i, route := range routes {
		r := c.checkRoute(ctx, route, i == 0)
		if i == 0 || (r.err == nil && (best.err != nil || r.denials < best.denials)) {
			best, bestRoute = r, route
		}
		if best.err == nil && best.denials == 0 {
			break
		}
	}
	c.checker.Client.Prefer(c.broker.ID, bestRoute)
	return best
}

// checkRoute checks one route. isCurrent says that the previous result is about the same one.
func (c *check) checkRoute(ctx context.Context, route brokerclient.Route, isCurrent bool) result {
	ctx, cancel := context.WithTimeout(ctx, routeTimeout)
	defer cancel()

	var previous report.LogAccess
	if isCurrent && c.before.access != nil {
		previous = *c.before.access
	}

	session, err := c.checker.Client.Open(ctx, c.broker, route)
	if err != nil {
		return result{err: err}
	}
	client, err := c.identify(ctx, session)
	if err != nil {
		// The broker may have no active controller at the moment, which does not affect the access to its logs.
		session.Close()
		session, err = c.checker.Client.Open(ctx, c.broker, route)
		if err != nil {
			return result{err: err}
		}
	}
	defer session.Close()
	if client.Principal == "" {
		client = previous.Client
	}

	r := result{access: report.LogAccess{Client: client}, isIncomplete: c.checker.needsIdentity(c.img) && client.Principal == ""}
	if err := c.checkClasses(ctx, session, previous, &r); err != nil {
		return result{err: err}
	}
	if err := c.checkSample(ctx, session, previous, &r); err != nil {
		return result{err: err}
	}
	return r
}

func (c *check) identify(ctx context.Context, session *brokerclient.Session) (report.BrokerClient, error) {
	if !c.checker.needsIdentity(c.img) {
		return report.BrokerClient{}, nil
	}
	ctx, cancel := context.WithTimeout(ctx, identityTimeout)
	defer cancel()
	return session.Client(ctx)
}

// isSettled reports whether the broker has had the time to learn the present class of a topic.
func (c *check) isSettled(client report.BrokerClient, topic string) bool {
	return client.ClassOf(c.settled, topic) == client.ClassOf(c.img, topic)
}

// checkClasses concludes the permission for each class from the answer about its probe.
func (c *check) checkClasses(ctx context.Context, session *brokerclient.Session, previous report.LogAccess, r *result) error {
	client := r.access.Client
	probes := c.checker.probes.of(c.img, client)
	names := slices.DeleteFunc([]string{probes.open, probes.restricted}, func(name string) bool { return name == "" })
	readable, err := session.ReadableTopics(ctx, names)
	if err != nil {
		return err
	}
	r.denials += len(names) - len(readable)

	permission := func(probe string, previous report.Permission, isAssumedAllowed bool) report.Permission {
		switch {
		case probe == "":
		case !readable[probe]:
			return report.Denied
		case c.isSettled(client, probe):
			return report.Allowed
		default:
			// A broker that has yet to apply a new ACL allows the topic, and must not be taken for one that ignores ACLs.
			r.isIncomplete = true
			if previous == report.Allowed {
				return previous
			}
		}
		if isAssumedAllowed {
			return ""
		}
		return report.Denied
	}

	own := c.checker.Authorizer
	caller := access.Caller{Principal: client.Principal, Host: client.Host}
	allowsWithoutACL := own.Allowed(new(image.Image), caller, access.Read, access.Topic(report.UnnamedTopic))
	r.access.Open = permission(probes.open, previous.Open, allowsWithoutACL || client.Principal == "")
	if client.Principal != "" {
		r.access.Restricted = permission(probes.restricted, previous.Restricted, own.Trusts(caller))
	}
	return nil
}

// checkSample finds topics that the broker denies although their class is allowed.
func (c *check) checkSample(ctx context.Context, session *brokerclient.Session, previous report.LogAccess, r *result) error {
	// Asking about any other topic would only fill the broker's log with denials.
	isExpected := func(name string) bool {
		return r.access.Permission(r.access.Client.ClassOf(c.img, name)) == report.Allowed && c.isSettled(r.access.Client, name)
	}
	var topics []*image.Topic
	topics, r.cursor = c.sample(previous.DeniedTopics)
	topics = slices.DeleteFunc(topics, func(t *image.Topic) bool { return !isExpected(t.Name) })
	denied, err := session.DeniedLogs(ctx, topics)
	if err != nil {
		return err
	}

	r.denials += len(denied)
	if len(denied) > maxDeniedTopics {
		denied = denied[:maxDeniedTopics]
		r.access.Error = "its authorizer denies many topics that no ACL in the metadata denies; allow Read and Describe on all topics"
	}
	for _, topic := range denied {
		r.access.DeniedTopics = append(r.access.DeniedTopics, topic.ID)
	}
	return nil
}

// sample returns the topics that were denied last time, and the next ones by name. cursor is where the sample after it begins.
func (c *check) sample(denied []records.UUID) (topics []*image.Topic, cursor string) {
	for _, id := range denied {
		if topic, exists := c.img.Topic(id); exists {
			topics = append(topics, topic)
		}
	}

	partitions := 0
	for topic := range c.img.TopicsFrom(c.before.cursor) {
		if len(topics) == len(denied)+maxSampleTopics || partitions >= maxSamplePartitions {
			return topics, topic.Name
		}
		if !slices.Contains(denied, topic.ID) {
			topics = append(topics, topic)
			partitions += topic.NumPartitions()
		}
	}
	return topics, ""
}
