package plan

// The retention that a copy stores although its source only inherits it.

import (
	"cmp"
	"maps"

	"sluice/protocol/ext/mirror"
	"sluice/protocol/ext/queuewire"
)

const timeKey, sizeKey, waitsKey = "retention.ms", "retention.bytes", queuewire.KeepUnfinished

func isLimit(value string) bool { return value != "" && value != "-1" }

// PinInherited changes a source's configs, and the inherited ones among them, into those of the copy. It reports
// whether those still lack queuewire.KeepUnfinished if a queue reads the topic.
func PinInherited(configs, inherited map[string]string, builtIn bool) (exposesJobs bool) {
	if builtIn && inherited[timeKey] != "" { // its value alone would delete a backfill
		configs[mirror.FromWriteKey], inherited[mirror.FromWriteKey] = "true", "true"
	}
	exposesJobs = isLimit(inherited[timeKey]) && !builtIn || isLimit(inherited[sizeKey])
	if !exposesJobs && inherited[waitsKey] != "" { // it would also apply to a time that somebody sets later
		delete(configs, waitsKey)
	}
	return exposesJobs && configs[waitsKey] == ""
}

// Disinherited returns a copy's configs without the values that its source only inherits, where this cluster's
// defaults are the same or keep more. Those lack a built-in retention.ms. The time stays unless mayDropTime.
// inherited is nil if it is unknown.
func Disinherited(local, inherited, defaults map[string]string, mayDropTime bool) map[string]string {
	if inherited == nil {
		inherited = evidentlyInherited(local)
	}
	wanted := maps.Clone(local)
	for key, value := range inherited {
		here, known := defaults[key]
		if key == timeKey {
			here, known = cmp.Or(here, mirror.BuiltInRetentionMs), len(defaults) > 0 && mayDropTime
		}
		if local[key] == value && (key == waitsKey || known && (here == value || keepsMore(key, here, value))) {
			delete(wanted, key)
		}
	}
	// What has to stay becomes the topic's own, and must still delete no job.
	stays := func(key string) bool { return isLimit(wanted[key]) && wanted[key] == inherited[key] }
	if stays(timeKey) && !mirror.PinsBuiltInRetention(wanted) {
		wanted[waitsKey] = cmp.Or(wanted[waitsKey], "true")
	}
	if stays(sizeKey) && local[waitsKey] == "true" { // a topic's own size never waits
		wanted[sizeKey] = "-1"
	}
	if wanted[timeKey] == "" {
		delete(wanted, mirror.FromWriteKey)
	}
	return wanted
}

// evidentlyInherited is for a forced stop by a broker that has never reached the source. A size that waits may
// also be the source's own, but keeping it could delete jobs.
func evidentlyInherited(local map[string]string) map[string]string {
	inherited := map[string]string{}
	if mirror.PinsBuiltInRetention(local) {
		inherited[timeKey] = local[timeKey]
	}
	if local[waitsKey] == "true" && isLimit(local[sizeKey]) {
		inherited[sizeKey] = local[sizeKey]
	}
	return inherited
}
