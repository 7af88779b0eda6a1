package server

// A frame keeps its reservation until it is complete, so a slow upload would occupy a lane for a long
// time. A frame that must wait therefore shows its pace first, in a buffer of the connection's memory.

import "time"

// sampleTime is how long a quick client may take for burstBytes. It allows for the three round trips
// that a new connection needs on a long link.
const sampleTime = 750 * time.Millisecond

// awaitMemory blocks until r has a reservation for its whole frame, of which have bytes have arrived.
// The caller must call dropSample, also after an error.
func (c *Conn) awaitMemory(r *Request, length, have int) error {
	c.flush()
	r.reserved = r.budget.reserve(c.user(), capacity(length), length <= growth*c.reader.recentLength)
	quick, err := c.samplePace(r, length-have)
	if err != nil {
		return err
	}
	if quick {
		r.budget.promote(r.reserved)
	}
	c.upload.end()
	if r.budget.waiting.Load() > 0 {
		c.server.startShedding(r.budget)
	}
	return c.awaitGrant(r.reserved.granted, nil)
}

// samplePace reads ahead while r waits for memory, and reports whether the missing bytes of its frame
// are likely to arrive soon. Without memory for a sample, it goes by the connection's previous one.
func (c *Conn) samplePace(r *Request, missing int) (quick bool, err error) {
	in := &c.reader
	if missing == 0 || r.reserved.isGranted() {
		return true, nil
	}
	if c.awaitsLogin() { // or clients without an account could take the memory for samples
		return true, nil
	}
	if reserved := in.reserveBurst(); !reserved {
		return !in.slow, nil
	}
	in.sample = NewBuffer(burstBytes)
	in.sample.B = append(in.sample.B, in.unread()...)
	in.from = in.to
	in.resize(0)            // or the connection could keep more than MaxConnectionBytes
	c.beginUpload(r.budget) // or a client that stalls now would keep its reservation
	start := time.Now()
	for missing > 0 && len(in.sample.B) < burstBytes && !r.reserved.isGranted() {
		have := len(in.sample.B)
		n, err := c.readUpload(in.sample.B[have:min(have+missing, burstBytes)])
		if err != nil {
			return false, err
		}
		in.sample.B = in.sample.B[:have+n]
		missing -= n
	}
	in.slow = time.Since(start) > sampleTime
	return missing == 0 || !in.slow, nil
}

// dropSample frees the sample, if there is one.
func (r *reader) dropSample() {
	if r.sample != nil {
		r.sample.Free()
		r.sample = nil
		r.memory.Release(burstBytes)
	}
}
