package httpapi

// This file has GET /get_metadata, which answers with the whole image: all metadata at one offset. The JSON has a
// section for each part of the image. The fields have the names of Kafka's metadata records (KIP-746). Lists have the
// order of the image, so equal images produce equal documents. No section contains a secret.

import (
	"encoding/json"
	"iter"
	"maps"
	"net/http"

	"yakt/controller/image"
	"yakt/records"
)

// controllerJSON is the registration of a controller.
type controllerJSON struct {
	ControllerID  int32          `json:"controllerId"`
	IncarnationID records.UUID   `json:"incarnationId"`
	EndPoints     []endpointJSON `json:"endPoints"`
	Features      []featureRange `json:"features"`
}

// voterJSON is one member of the quorum.
type voterJSON struct {
	VoterID          int32               `json:"voterId"`
	VoterDirectoryID records.UUID        `json:"voterDirectoryId"`
	Endpoints        []voterEndpointJSON `json:"endpoints"`
}

// voterEndpointJSON is one listener of a voter.
type voterEndpointJSON struct {
	Name string `json:"name"`
	Host string `json:"host"`
	Port uint16 `json:"port"`
}

// configJSON has the configs that are set for one resource, such as a topic or a broker.
type configJSON struct {
	ResourceType int8              `json:"resourceType"`
	ResourceName string            `json:"resourceName"`
	Configs      map[string]string `json:"configs"`
}

// quotaJSON has the quotas of one entity, such as a user together with a client id.
type quotaJSON struct {
	Entity []quotaEntityJSON  `json:"entity"`
	Quotas map[string]float64 `json:"quotas"`
}

// quotaEntityJSON is one part of such an entity.
type quotaEntityJSON struct {
	EntityType string `json:"entityType"`
	// EntityName is null for the default entity of the type.
	EntityName *string `json:"entityName"`
}

// scramJSON is a SCRAM credential without its salt and keys.
type scramJSON struct {
	Name       string `json:"name"`
	Mechanism  int8   `json:"mechanism"`
	Iterations int32  `json:"iterations"`
}

// tokenJSON is a delegation token. Its secret is computed from a config and not part of the image.
type tokenJSON struct {
	TokenID             string   `json:"tokenId"`
	Owner               string   `json:"owner"`
	Requester           string   `json:"requester"`
	Renewers            []string `json:"renewers"`
	IssueTimestamp      int64    `json:"issueTimestamp"`
	MaxTimestamp        int64    `json:"maxTimestamp"`
	ExpirationTimestamp int64    `json:"expirationTimestamp"`
}

// positionJSON describes the fields that writePosition streams, for /openapi.json.
type positionJSON struct {
	ClusterID    string `json:"clusterId"`
	ControllerID int32  `json:"controllerId"`
	Offset       int64  `json:"offset"`
	Epoch        int32  `json:"epoch"`
	Timestamp    int64  `json:"timestamp"`
}

// metadataJSON describes the object that writeImage streams, for /openapi.json.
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

// getMetadata answers with the whole image at one offset.
func (s *Server) getMetadata(w http.ResponseWriter, r *http.Request) error {
	img := s.config.Controller.Image()
	v := s.viewerOf(r)
	stream(w, func(o *objectWriter) { s.writeImage(o, img, v) })
	return nil
}

// writeImage writes all sections of an image, for a caller that may describe the cluster. Topics, configs, quotas and
// tokens need further permissions, so the viewer selects those.
func (s *Server) writeImage(o *objectWriter, img *image.Image, v viewer) {
	s.writePosition(o, img)
	o.field("features", featureLevels(img))
	writeList(o, "voters", votersOf(img))
	writeList(o, "controllers", mapped(img.Controllers(), toController))
	writeList(o, "brokers", mapped(img.Brokers(), toBroker))

	topics := v.visibleTopics(img.Topics())
	writeList(o, "topics", mapped(topics, streamedTopic))
	o.field("producerIds", producerIDs(img))
	writeList(o, "configs", configSets(img, v))

	quotas := v.visibleQuotas(img.Quotas())
	writeList(o, "clientQuotas", mapped(quotas, toQuota))
	writeList(o, "acls", mapped(img.ACLs(), toACL))
	writeList(o, "userScramCredentials", mapped(img.ScramCredentials(), toScram))

	tokens := filtered(img.DelegationTokens(), v.seesToken)
	writeList(o, "delegationTokens", mapped(tokens, toToken))
}

// writePosition writes which cluster an image belongs to, and where in the log it stands.
func (s *Server) writePosition(o *objectWriter, img *image.Image) {
	leader, epoch := s.leaderOf(img)
	o.field("clusterId", s.config.ClusterID)
	o.field("controllerId", leader)
	o.field("offset", img.EndOffset())
	o.field("epoch", epoch)
	o.field("timestamp", img.Timestamp())
}

// leaderOf returns the leader that wrote the last record of an image, or -1 if that is unknown, and its epoch.
func (s *Server) leaderOf(img *image.Image) (id, epoch int32) {
	id, epoch = img.Leader()
	if id >= 0 {
		return id, epoch
	}

	// An image from a checkpoint has the epoch, but lacks the leader. An epoch has only one leader, so the present
	// one is the answer if the epoch still lasts.
	presentLeader, presentEpoch := s.config.Controller.Leader()
	if presentEpoch == epoch {
		return presentLeader, epoch
	}
	return id, epoch
}

// featureLevels returns the finalized feature levels, with kraft.version, which has its own record.
func featureLevels(img *image.Image) map[string]int16 {
	levels := maps.Collect(img.Features())
	kraftVersion := img.KRaftVersion()
	if kraftVersion > 0 {
		levels["kraft.version"] = kraftVersion
	}
	return levels
}

// votersOf returns the members of the quorum, or none if the image has no voter set.
func votersOf(img *image.Image) iter.Seq[voterJSON] {
	return func(yield func(voterJSON) bool) {
		set := img.Voters()
		if set == nil {
			return
		}

		for _, voter := range set.Voters {
			endpoints := []voterEndpointJSON{}
			for _, endpoint := range voter.Endpoints {
				endpoints = append(endpoints, voterEndpointJSON(endpoint))
			}
			if !yield(voterJSON{VoterID: voter.ID, VoterDirectoryID: voter.DirectoryID, Endpoints: endpoints}) {
				return
			}
		}
	}
}

func toController(c *records.RegisterController) controllerJSON {
	return controllerJSON{
		ControllerID:  c.ControllerID,
		IncarnationID: c.IncarnationID,
		EndPoints:     toEndpoints(c.EndPoints),
		Features:      toFeatureRanges(c.Features),
	}
}

// configSets returns the configs of each resource that has any that the viewer may see.
func configSets(img *image.Image, v viewer) iter.Seq[configJSON] {
	resourceTypes := []int8{image.ConfigTopic, image.ConfigBroker, image.ConfigClientMetrics, image.ConfigGroup}
	return func(yield func(configJSON) bool) {
		for _, resourceType := range resourceTypes {
			for name := range img.ConfigResources(resourceType) {
				configs := v.visibleConfigs(img, resourceType, name)
				if len(configs) == 0 {
					continue
				}
				if !yield(configJSON{ResourceType: resourceType, ResourceName: name, Configs: configs}) {
					return
				}
			}
		}
	}
}

func toQuota(q *image.Quota) quotaJSON {
	converted := quotaJSON{Quotas: quotasByKey(q)}
	for _, part := range q.Entity {
		converted.Entity = append(converted.Entity, quotaEntityJSON{EntityType: part.Type, EntityName: part.Name})
	}
	return converted
}

// toACL returns an ACL as the JSON of its record.
func toACL(acl *records.AccessControlEntry) json.RawMessage {
	const recordVersion = 0
	text, err := records.AppendJSON(nil, acl, recordVersion)
	if err != nil {
		panic(err) // This cannot happen, because the image has the record from the log.
	}
	return text
}

func toScram(c *image.ScramCredential) scramJSON {
	return scramJSON{Name: c.User, Mechanism: c.Mechanism, Iterations: c.Iterations}
}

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
