package command

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"sluice/internal/client/queue"
)

const prefix = "SLUICE_JOB_"

// MaxMetadataBytes limits the variables of a job's key and headers, names included. It is well
// below every system's limit, so that no job can keep the program from starting.
const MaxMetadataBytes = 16 << 10

// environment returns the inherited variables and the job's. It drops inherited variables that
// would pass for the job's.
func environment(inherited []string, job queue.Job) []string {
	env := slices.DeleteFunc(slices.Clone(inherited), func(v string) bool { return strings.HasPrefix(strings.ToUpper(v), prefix) })
	list := variableList{room: MaxMetadataBytes, seen: map[string]bool{}}
	if job.Key != nil {
		list.add("KEY", job.Key)
	}
	for _, h := range slices.Backward(job.Headers) { // the last header of a name counts, as in Kafka
		list.add("HEADER_"+strings.Map(nameRune, h.Key), h.Value)
	}
	return append(append(env, list.variables...),
		prefix+"QUEUE="+job.Queue,
		prefix+"TOPIC="+job.Topic,
		fmt.Sprint(prefix, "PARTITION=", job.Partition),
		fmt.Sprint(prefix, "OFFSET=", job.Offset),
		fmt.Sprint(prefix, "DELIVERY=", job.Delivery),
		fmt.Sprint(prefix, "TIMESTAMP_MS=", job.Timestamp.UnixMilli()),
		fmt.Sprint(prefix, "BYTES=", len(job.Value)),
		fmt.Sprint(prefix, "OMITTED=", list.omitted),
	)
}

// variableList collects the variables of a key and headers.
type variableList struct {
	variables []string
	room      int             // MaxMetadataBytes less the length of variables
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
	variable := prefix + name + "=" + string(value)
	if !utf8.Valid(value) || bytes.IndexByte(value, 0) >= 0 {
		variable = prefix + "BASE64_" + name + "=" + base64.StdEncoding.EncodeToString(value)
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
