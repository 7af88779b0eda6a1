package metrics

import "time"

// Traffic is what clients have written to a topic and read from it, on this broker since its start.
type Traffic struct{ RecordsIn, BytesIn, BytesOut int64 }

// Traffic returns the topic's counters, which are 0 for a nil *Topic.
func (t *Topic) Traffic() Traffic {
	if t == nil {
		return Traffic{}
	}
	return Traffic{int64(t.recordsIn.Load()), int64(t.bytesIn.Load()), int64(t.bytesOut.Load())}
}

// RequestDurations returns the number of an API's requests in each bucket of DurationBound. It is
// empty before the first request.
func (b *Broker) RequestDurations(key int16) (requests []int64) {
	if b == nil || key < 0 || int(key) >= len(b.apis) {
		return nil
	}
	if a := b.apis[key].Load(); a != nil {
		for i := range a.duration.buckets {
			requests = append(requests, int64(a.duration.buckets[i].Load()))
		}
	}
	return requests
}

// DurationBound returns the upper bound of a bucket, which is twice that of the bucket before it.
// The last bucket also holds all longer requests.
func DurationBound(bucket int) time.Duration { return firstBucketMicros * time.Microsecond << bucket }
