package messageset

// slots limits the process's concurrent conversions, and so their working memory.
var slots = make(chan struct{}, 4)

// AcquireSlot waits for the turn to convert a request's records. Its holder must not wait for a client.
func AcquireSlot() (release func()) {
	slots <- struct{}{}
	return func() { <-slots }
}
