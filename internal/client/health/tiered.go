package health

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// The facts about tiered storage that a broker reports as configs.
const (
	tieredLagBytes   = "sluice.tiered.lag.bytes"
	tieredStalledMs  = "sluice.tiered.stalled.ms"
	tieredRestorable = "sluice.tiered.restorable.topics"
	tieredError      = "sluice.tiered.error"
)

// maxStall leaves time for a large segment on a slow link. The example alert has the same limit.
const maxStall = 10 * time.Minute

// checkStore finds brokers whose requests to tiered storage fail.
func checkStore(c Cluster, f *findings) {
	for _, b := range c.Brokers {
		if cause := b.Configs[tieredError]; cause != "" {
			f.add(Warning, "store-failing", fmt.Sprintf("a recent request of broker %d to tiered storage has failed: %s", b.ID, cause),
				"check the store's URL and credentials; put a missing or damaged object back, or delete the records up to its end")
		}
	}
}

// checkRestorable finds the topics that have lost every replica of a partition, but not its remote records.
func checkRestorable(c Cluster, f *findings) {
	var topics []string
	for _, b := range c.Brokers {
		topics = append(topics, strings.FieldsFunc(b.Configs[tieredRestorable], func(r rune) bool { return r == ',' })...)
	}
	slices.Sort(topics)
	for _, topic := range slices.Compact(topics) {
		f.add(Error, "records-restorable", fmt.Sprintf("a partition of topic %s has lost its records, and tiered storage still has some", topic),
			fmt.Sprintf("stop the topic's producers, since a write ends the chance, and run `sluice restore %s`", topic))
	}
}

// checkUploads finds brokers whose disks fill up because they cannot upload to tiered storage.
func checkUploads(c Cluster, f *findings) {
	for _, b := range c.Brokers {
		stalledMs, _ := strconv.ParseInt(b.Configs[tieredStalledMs], 10, 64) // 0 if unknown
		if stalledMs < maxStall.Milliseconds() {
			continue
		}
		bytes, _ := strconv.ParseFloat(b.Configs[tieredLagBytes], 64)
		f.add(Warning, "upload-stalled",
			fmt.Sprintf("an upload of broker %d to tiered storage has been due for %d minutes, and %.1f MiB wait on its disks",
				b.ID, stalledMs/time.Minute.Milliseconds(), bytes/(1<<20)),
			"find the store's error in the broker's log, and check the URL, credentials and free space of the bucket")
	}
}
