package rest

// This file parses a body of many megabytes. ParseBody decodes each level of nesting again for its precise messages, which would take
// most of the time of such a request.

import (
	"bytes"
	"errors"
	"reflect"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"
)

// maxLargeValues limits the memory of a decoded body, in which an empty entry takes twenty times its text. Commas stand in for the values.
const maxLargeValues = 1_500_000

// ParseLargeBody is ParseBody in one pass. It refuses unknown and repeated fields too, but leaves a zero for a missing one.
// Its problems quote no value, since the body may have credentials.
func ParseLargeBody(body []byte, into any) *Problem {
	if bytes.Count(body, []byte(",")) >= maxLargeValues {
		return BadRequest("The body has more than %d values; send fewer objects.", maxLargeValues)
	}
	err := json.Unmarshal(body, into, json.RejectUnknownMembers(true))
	if err == nil {
		return nil
	}

	if syntax, isSyntax := errors.AsType[*jsontext.SyntacticError](err); isSyntax {
		if errors.Is(err, jsontext.ErrDuplicateName) {
			return BadRequest("The field %.300q occurs twice; give it once.", syntax.JSONPointer)
		}
		return BadRequest("The body is not valid JSON in UTF-8, at byte %d.", syntax.ByteOffset)
	}
	wrong, isSemantic := errors.AsType[*json.SemanticError](err)
	switch {
	case !isSemantic || wrong.JSONPointer == "":
		return BadRequest("The body must be a JSON object, in braces.")
	case errors.Is(err, json.ErrUnknownName):
		return BadRequest("Unknown field %.300q; see /openapi.json for all.", wrong.JSONPointer)
	case wrong.GoType.Kind() == reflect.Struct:
		return BadRequest("The field %.300q must be an object.", wrong.JSONPointer)
	case wrong.GoType.Kind() == reflect.Slice && wrong.GoType != reflect.TypeFor[[]byte]():
		return BadRequest("The field %.300q must be a list.", wrong.JSONPointer)
	}
	return BadRequest("The field %.300q must be %s.", wrong.JSONPointer, expectedValues(wrong.GoType))
}
