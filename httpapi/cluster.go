package httpapi

import (
	"encoding/json"
	"iter"
	"maps"
	"net/http"

	"yakt/controller/image"
	"yakt/records"
)

// The JSON of GET /get_metadata has a section for each part of the image. The fields have the names
// of Kafka's metadata records (KIP-746). Lists have the order of the image, so equal images produce
// equal documents.

type controllerJSON struct {
	ControllerID  int32          `json:"controllerId"`
	IncarnationID records.UUID   `json:"incarnationId"`
	EndPoints     []endpointJSON `json:"endPoints"`
	Features      []featureRange `json:"features"`
}

type voterJSON struct {
	VoterID          int32               `json:"voterId"`
	VoterDirectoryID records.UUID        `json:"voterDirectoryId"`
	Endpoints        []voterEndpointJSON `json:"endpoints"`
}

type voterEndpointJSON struct {
	Name string `json:"name"`
	Host string `json:"host"`
	Port uint16 `json:"port"`
}

type configJSON struct {
	ResourceType int8              `json:"resourceType"`
	ResourceName string            `json:"resourceName"`
	Configs      map[string]string `json:"configs"`
}

type quotaJSON struct {
	Entity []quotaEntityJSON  `json:"entity"`
	Quotas map[string]float64 `json:"quotas"`
}

type quotaEntityJSON struct {
	EntityType string  `json:"entityType"`
	EntityName *string `json:"entityName"` // null: the default entity
}

// scramJSON is a credential without its salt and keys.
type scramJSON struct {
	Name       string `json:"name"`
	Mechanism  int8   `json:"mechanism"`
	Iterations int32  `json:"iterations"`
}

type tokenJSON struct {
	TokenID             string   `json:"tokenId"`
	Owner               string   `json:"owner"`
	Requester           string   `json:"requester"`
	Renewers            []string `json:"renewers"`
	IssueTimestamp      int64    `json:"issueTimestamp"`
	MaxTimestamp        int64    `json:"maxTimestamp"`
	ExpirationTimestamp int64    `json:"expirationTimestamp"`
}

// positionJSON is what writePosition streams.
type positionJSON struct {
	ClusterID    string `json:"clusterId"`
	ControllerID int32  `json:"controllerId"`
	Offset       int64  `json:"offset"`
	Epoch        int32  `json:"epoch"`
	Timestamp    int64  `json:"timestamp"`
}

// metadataJSON is what writeImage streams.
type metadataJSON struct {
	positionJSON
	Features             map[string]int16  `json:"features"`
	Voters               []voterJSON       `json:"voters"`
	Controllers          []controllerJSON  `json:"controllers"`
	Brokers              []brokerJSON      `json:"brokers"`
	Topics               []topicJSON       `json:"topics"`
	ProducerIDs          producerIDsJSON   `json:"producerIds"`
	Configs              []configJSON      `json:"configs"`
	ClientQuotas         []quotaJSON       `json:"clientQuotas"`
	ACLs                 []json.RawMessage `json:"acls" doc:"Kafka's AccessControlEntryRecords."`
	UserScramCredentials []scramJSON       `json:"userScramCredentials"`
	DelegationTokens     []tokenJSON       `json:"delegationTokens"`
}

// getMetadata returns the whole image at one offset.
func (s *Server) getMetadata(w http.ResponseWriter, r *http.Request) error {
	img, visible := s.config.Controller.Image(), s.viewerOf(r)
	stream(w, func(o *objectWriter) { s.writeImage(o, img, visible) })
	return nil
}

func (s *Server) writeImage(o *objectWriter, img *image.Image, visible viewer) {
	s.writePosition(o, img)
	o.field("features", featureLevels(img))
	writeList(o, "voters", votersOf(img))
	writeList(o, "controllers", mapped(img.Controllers(), toController))
	writeList(o, "brokers", mapped(img.Brokers(), toBroker))
	writeList(o, "topics", mapped(visible.visibleTopics(img.Topics()), streamedTopic))
	o.field("producerIds", producerIDs(img))
	writeList(o, "configs", configSets(img, visible))
	writeList(o, "clientQuotas", mapped(visible.visibleQuotas(img.Quotas()), toQuota))
	writeList(o, "acls", mapped(img.ACLs(), toACL))
	writeList(o, "userScramCredentials", mapped(img.ScramCredentials(), toScram))
	writeList(o, "delegationTokens", mapped(filtered(img.DelegationTokens(), visible.seesToken), toToken))
}

// writePosition writes the cluster, the leader and the offset of an image.
func (s *Server) writePosition(o *objectWriter, img *image.Image) {
	leader, epoch := s.leaderOf(img)
	o.field("clusterId", s.config.ClusterID)
	o.field("controllerId", leader)
	o.field("offset", img.EndOffset())
	o.field("epoch", epoch)
	o.field("timestamp", img.Timestamp())
}

// leaderOf returns the leader that wrote the last record of the image, and its epoch. An image from a
// checkpoint lacks the leader. Then leader returns the present one if it has the same epoch, or -1.
func (s *Server) leaderOf(img *image.Image) (id, epoch int32) {
	if id, epoch = img.Leader(); id < 0 {
		if now, since := s.config.Controller.Leader(); since == epoch {
			id = now
		}
	}
	return id, epoch
}

// featureLevels returns the finalized feature levels, with kraft.version, which has its own record.
func featureLevels(img *image.Image) map[string]int16 {
	levels := maps.Collect(img.Features())
	if level := img.KRaftVersion(); level > 0 {
		levels["kraft.version"] = level
	}
	return levels
}

func votersOf(img *image.Image) iter.Seq[voterJSON] {
	return func(yield func(voterJSON) bool) {
		set := img.Voters()
		if set == nil {
			return
		}
		for _, v := range set.Voters {
			j := voterJSON{VoterID: v.ID, VoterDirectoryID: v.DirectoryID, Endpoints: []voterEndpointJSON{}}
			for _, e := range v.Endpoints {
				j.Endpoints = append(j.Endpoints, voterEndpointJSON(e))
			}
			if !yield(j) {
				return
			}
		}
	}
}

func toController(c *records.RegisterController) controllerJSON {
	return controllerJSON{c.ControllerID, c.IncarnationID, toEndpoints(c.EndPoints), toFeatureRanges(c.Features)}
}

func configSets(img *image.Image, visible viewer) iter.Seq[configJSON] {
	kinds := []int8{image.ConfigTopic, image.ConfigBroker, image.ConfigClientMetrics, image.ConfigGroup}
	return func(yield func(configJSON) bool) {
		for _, kind := range kinds {
			for name := range img.ConfigResources(kind) {
				set := visible.visibleConfigs(img, kind, name)
				if len(set) > 0 && !yield(configJSON{kind, name, set}) {
					return
				}
			}
		}
	}
}

func toQuota(q *image.Quota) quotaJSON {
	j := quotaJSON{Quotas: map[string]float64{}}
	for _, e := range q.Entity {
		j.Entity = append(j.Entity, quotaEntityJSON{e.Type, e.Name})
	}
	for _, v := range q.Values {
		j.Quotas[v.Key] = v.Value
	}
	return j
}

func toACL(a *records.AccessControlEntry) json.RawMessage {
	text, err := records.AppendJSON(nil, a, 0)
	if err != nil {
		panic(err) // the image has it from the log
	}
	return text
}

func toScram(c *image.ScramCredential) scramJSON {
	return scramJSON{c.User, c.Mechanism, c.Iterations}
}

// toToken returns a token. Its secret is computed from a config and not part of the image.
func toToken(t *records.DelegationToken) tokenJSON {
	return tokenJSON{
		TokenID:             t.TokenID,
		Owner:               t.Owner,
		Requester:           t.Requester,
		Renewers:            orEmpty(t.Renewers),
		IssueTimestamp:      t.IssueTimestamp,
		MaxTimestamp:        t.MaxTimestamp,
		ExpirationTimestamp: t.ExpirationTimestamp,
	}
}
