package guarantee

// This file judges whether each running voter can read the logs of a topic. The voters report what the brokers allow for each
// class of topics, and the ACLs of the image give a topic's class. So a verdict follows an ACL at once, and also in its preview.

import (
	"cmp"
	"maps"
	"slices"

	"yakt/controller/image"
	"yakt/controller/report"
	"yakt/records"
)

// directLookups is the number of topics after which a Judge expects a scan, for which it pays to index the ACLs.
const directLookups = 64

// reader sums up the checks of all voters and brokers to which the same ACLs apply.
type reader struct {
	client report.BrokerClient
	// verdicts has the worst result for each class of topics.
	verdicts [report.RestrictedTopic + 1]Verdict
	classOf  func(topic string) report.TopicClass
}

// topicAccess judges the permissions on single topics.
type topicAccess struct {
	img     *image.Image
	readers []*reader
	// denied has the topics that a broker denies in spite of their class.
	denied  map[records.UUID]bool
	lookups int
}

// judgeConnections says whether each running voter can connect to a broker, and log in.
func (f Facts) judgeConnections(b *image.Broker) (v Verdict) {
	for _, byBroker := range f.LogAccess {
		access, isChecked := byBroker[b.ID]
		if !isChecked {
			v.Doubts |= BrokerQueries
		} else if access.Error != "" {
			v.Lacks |= BrokerQueries
		}
	}
	return v
}

// eachPermissionCheck yields the successful checks of the brokers that have replicas. Brokers normally share their authorizer's
// settings, so what one of them denies counts for a topic wherever its replicas are.
func (f Facts) eachPermissionCheck(img *image.Image, yield func(report.LogAccess)) {
	for _, byBroker := range f.LogAccess {
		for id, access := range byBroker {
			if replicas, _ := img.NumReplicas(id); replicas > 0 && access.Error == "" {
				yield(access)
			}
		}
	}
}

func newTopicAccess(img *image.Image, facts Facts) topicAccess {
	a := topicAccess{img: img, denied: map[records.UUID]bool{}}
	readers := map[report.BrokerClient]*reader{}
	facts.eachPermissionCheck(img, func(access report.LogAccess) {
		r := readers[access.Client]
		if r == nil {
			r = &reader{client: access.Client}
			r.classOf = func(topic string) report.TopicClass { return r.client.ClassOf(img, topic) }
			readers[access.Client] = r
		}
		for class, verdict := range r.verdicts {
			r.verdicts[class] = verdict.plus(verdictOf(access.Permission(report.TopicClass(class))))
		}
		for _, id := range access.DeniedTopics {
			a.denied[id] = true
		}
	})
	a.readers = slices.Collect(maps.Values(readers))
	return a
}

func verdictOf(permission report.Permission) Verdict {
	switch permission {
	case report.Allowed:
		return Verdict{}
	case report.Denied:
		return Verdict{Lacks: ReadPermission}
	}
	return Verdict{Doubts: ReadPermission}
}

// judge says whether all readers may read the logs of a topic.
func (a *topicAccess) judge(t *image.Topic) (v Verdict) {
	a.lookups++
	if a.lookups == directLookups {
		a.prepareScan()
	}

	for _, r := range a.readers {
		v = v.plus(r.verdicts[r.classOf(t.Name)])
	}
	if len(a.denied) > 0 && a.denied[t.ID] {
		v.Lacks |= ReadPermission
	}
	return v
}

// prepareScan drops the readers that may read everything, merges those that no ACL tells apart, and lets the others look up
// each ACL pattern only once.
func (a *topicAccess) prepareScan() {
	needed := map[report.BrokerClient]*reader{}
	for _, r := range a.readers {
		if !a.img.HasACLs() {
			r.verdicts[report.RestrictedTopic] = Verdict{}
		}
		if r.verdicts == (reader{}).verdicts || r.client.IsGrantedAllTopics(a.img) {
			continue
		}

		key := r.client
		if !key.HostMatters(a.img) {
			key.Host = ""
		}
		if alike := needed[key]; alike != nil {
			for class, verdict := range r.verdicts {
				alike.verdicts[class] = alike.verdicts[class].plus(verdict)
			}
			continue
		}
		r.classOf = OncePerACLPattern(a.img, r.classOf)
		needed[key] = r
	}
	a.readers = slices.Collect(maps.Values(needed))
}

// DeniedClients returns the identities of controllers to which a broker denies a topic, in a fixed order.
func (f Facts) DeniedClients(img *image.Image, t *image.Topic) (clients []report.BrokerClient) {
	f.eachPermissionCheck(img, func(access report.LogAccess) {
		if access.Denies(img, t) && !slices.Contains(clients, access.Client) {
			clients = append(clients, access.Client)
		}
	})
	slices.SortFunc(clients, func(a, b report.BrokerClient) int {
		return cmp.Or(cmp.Compare(a.Principal, b.Principal), cmp.Compare(a.Host, b.Host))
	})
	return clients
}

// DeniesOpenTopics reports whether the brokers deny the topics without ACLs. Only then does an ACL for all topics take nothing
// from other users.
func (f Facts) DeniesOpenTopics(img *image.Image) bool {
	someDeny, someAllow := false, false
	f.eachPermissionCheck(img, func(access report.LogAccess) {
		isSuperUser := access.Restricted == report.Allowed // Its check does not show the default.
		someDeny = someDeny || access.Open == report.Denied
		someAllow = someAllow || (access.Open == report.Allowed && !isSuperUser)
	})
	return someDeny && !someAllow
}
