package plan

import "yakt/controller/image"

// imageCache keeps a value that is derived from an image, because one plan may hold thousands of elections that need it.
// The zero value is empty.
type imageCache[T any] struct {
	// imageKey is the image's end offset plus one, so that the zero value matches no image.
	imageKey int64
	value    T
}

// get returns the value for an image. It calls derive only if the last call was for another image.
func (c *imageCache[T]) get(img *image.Image, derive func(*image.Image) T) T {
	imageKey := img.EndOffset() + 1
	if c.imageKey != imageKey {
		*c = imageCache[T]{imageKey: imageKey, value: derive(img)}
	}
	return c.value
}
