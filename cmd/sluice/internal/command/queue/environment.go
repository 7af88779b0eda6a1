package queue

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"sluice/client/queue"
)

const variablePrefix = "SLUICE_JOB_"

// maxMetadataBytes limits the variables of a job's key and headers, names included. It is well
// below every system's limit, so that no job can keep the program from starting.
const maxMetadataBytes = 16 << 10

// environment returns the inherited variables and the job's. It drops inherited variables that
// would pass for the job's.
func environment(inherited []string, job queue.Job) []string {
	env := slices.DeleteFunc(slices.Clone(inherited), func(v string) bool { return strings.HasPrefix(strings.ToUpper(v), variablePrefix) })
	list := variableList{room: maxMetadataBytes, seen: map[string]bool{}}
	if job.Key != nil {
		list.add("KEY", job.Key)
	}
	for _, h := range slices.Backward(job.Headers) { // the last header of a name counts, as in Kafka
		list.add("HEADER_"+strings.Map(nameRune, h.Key), h.Value)
	}
	return append(append(env, list.variables...),
		variablePrefix+"QUEUE="+job.Queue,
		variablePrefix+"TOPIC="+job.Topic,
		fmt.Sprint(variablePrefix, "PARTITION=", job.Partition),
		fmt.Sprint(variablePrefix, "OFFSET=", job.Offset),
		fmt.Sprint(variablePrefix, "DELIVERY=", job.Delivery),
		fmt.Sprint(variablePrefix, "TIMESTAMP_MS=", job.Timestamp.UnixMilli()),
		fmt.Sprint(variablePrefix, "BYTES=", len(job.Value)),
		fmt.Sprint(variablePrefix, "OMITTED=", list.omitted),
	)
}

// variableList collects the variables of a key and headers.
type variableList struct {
	variables []string
	room      int             // maxMetadataBytes less the length of variables
	seen      map[string]bool // the names given to add, whether or not they fitted
	omitted   int             // names that did not fit
}

// add sets a variable, unless the name has been seen. A value that is not text is given in base64,
// under another name.
func (l *variableList) add(name string, value []byte) {
	if l.seen[name] {
		return
	}
	l.seen[name] = true
	variable := variablePrefix + name + "=" + string(value)
	if !utf8.Valid(value) || bytes.IndexByte(value, 0) >= 0 {
		variable = variablePrefix + "BASE64_" + name + "=" + base64.StdEncoding.EncodeToString(value)
	}
	if len(variable) > l.room {
		l.omitted++
		return
	}
	l.room -= len(variable)
	l.variables = append(l.variables, variable)
}

func nameRune(r rune) rune {
	switch {
	case 'a' <= r && r <= 'z':
		return r - 'a' + 'A'
	case 'A' <= r && r <= 'Z', '0' <= r && r <= '9':
		return r
	}
	return '_'
}
