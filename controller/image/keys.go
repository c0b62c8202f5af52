package image

// This file builds the composite keys of the image's maps.

// keyBufferSize is the size of the arrays on the stack in which keys are built. Only a longer key needs the heap for that.
const keyBufferSize = 64

// appendKeyPart appends a part of a composite key. Composite keys order like the lists of their parts, and different
// lists have different keys.
//
// A part ends with the bytes 0, 1. A zero inside it becomes 0, 0xff. So no text can look like the end of a part, and the
// end sorts before anything with which a longer part could go on.
func appendKeyPart(key []byte, part string) []byte {
	for i := range len(part) {
		key = append(key, part[i])
		if part[i] == 0 {
			key = append(key, 0xff)
		}
	}
	return append(key, 0, 1)
}
