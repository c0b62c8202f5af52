package httpapi

// This file has GET /get_producer_ids and POST /register_producer/{broker_id}. The controller gives producer ids to
// brokers in blocks (KIP-730), and each broker hands the ids of its block to producers.

import (
	"net/http"

	"yakt/controller/image"
	"yakt/controller/plan"
	"yakt/httpapi/internal/rest"
)

// producerIDsJSON says which producer ids have been given out.
type producerIDsJSON struct {
	NextProducerID int64               `json:"nextProducerId" doc:"The next unallocated producer id."`
	Blocks         []producerBlockJSON `json:"blocks" doc:"Each broker's latest block of producer ids. Snapshots do not keep them, so the list may be incomplete after a restart."`
}

// producerBlockJSON is a range of producer ids that belongs to one broker.
type producerBlockJSON struct {
	BrokerID        int32 `json:"brokerId"`
	ProducerIDStart int64 `json:"producerIdStart" doc:"The first id of the block."`
	ProducerIDLen   int64 `json:"producerIdLen" doc:"The number of ids in the block."`
}

// producerIDs returns what an image knows about producer ids.
func producerIDs(img *image.Image) producerIDsJSON {
	blocks := []producerBlockJSON{}
	for broker, block := range img.ProducerIDBlocks() {
		blocks = append(blocks, producerBlockJSON{
			BrokerID:        broker,
			ProducerIDStart: block.First,
			ProducerIDLen:   block.Count,
		})
	}
	return producerIDsJSON{NextProducerID: img.NextProducerID(), Blocks: blocks}
}

// allProducerIDsJSON is the response to GET /get_producer_ids.
type allProducerIDsJSON struct {
	Offset int64 `json:"offset" doc:"The response shows the metadata up to this offset."`
	producerIDsJSON
}

// getProducerIDs answers with the last block of each broker and the first free id.
func (s *Server) getProducerIDs(w http.ResponseWriter, _ *http.Request) error {
	img := s.config.Controller.Image()
	rest.WriteJSON(w, http.StatusOK, allProducerIDsJSON{Offset: img.EndOffset(), producerIDsJSON: producerIDs(img)})
	return nil
}

// allocatedBlockJSON is the response to POST /register_producer.
type allocatedBlockJSON struct {
	producerBlockJSON
	Offset int64 `json:"offset" doc:"Responses whose offset is at least this value include the change."`
}

// registerProducer allocates the next block of producer ids to a broker.
func (s *Server) registerProducer(r *changeRequest, _ noBody) (allocatedBlockJSON, error) {
	id, p := parseBrokerID(pathParameter(r.Request, "broker_id"))
	if p != nil {
		return allocatedBlockJSON{}, p
	}

	response, err := s.config.Admin.Run(r.ctx, r.caller, plan.ProducerIDAllocation(id))
	if err := manualError(response, err); err != nil {
		return allocatedBlockJSON{}, err
	}

	block := producerBlockJSON{
		BrokerID:        id,
		ProducerIDStart: response.ProducerIDStart,
		ProducerIDLen:   int64(response.ProducerIDLength),
	}
	return allocatedBlockJSON{producerBlockJSON: block, Offset: response.Offset}, nil
}
