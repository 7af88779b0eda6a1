package checkpoint

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"strconv"

	"sluice/storage/vfs"
)

// CleanShutdownFile marks a log directory whose logs were all flushed and closed.
const CleanShutdownFile = ".kafka_cleanshutdown"

// NoBrokerEpoch stands for a marker without a broker epoch.
const NoBrokerEpoch int64 = -1

// AppendCleanShutdown appends the file to dst.
func AppendCleanShutdown(dst []byte, brokerEpoch int64) []byte {
	dst = append(dst, `{"version":0,"brokerEpoch":`...)
	dst = strconv.AppendInt(dst, brokerEpoch, 10)
	return append(dst, '}')
}

// ParseCleanShutdown returns the broker epoch in the marker, ignoring unknown fields. name is for errors.
func ParseCleanShutdown(name string, content []byte) (brokerEpoch int64, err error) {
	var mark struct {
		Version     int    `json:"version"`
		BrokerEpoch *int64 `json:"brokerEpoch"`
	}
	if err := json.Unmarshal(content, &mark); err != nil {
		return NoBrokerEpoch, &Corrupt{Path: name, Reason: err.Error()}
	}
	if mark.BrokerEpoch == nil {
		return NoBrokerEpoch, &Corrupt{Path: name, Reason: "brokerEpoch is missing"}
	}
	return *mark.BrokerEpoch, nil
}

// WriteCleanShutdown writes the marker. It must be the last write to the directory.
func WriteCleanShutdown(fsys vfs.FS, dir string, brokerEpoch int64) error {
	return WriteFile(fsys, dir+"/"+CleanShutdownFile, AppendCleanShutdown(nil, brokerEpoch))
}

// ReadCleanShutdown reports whether the marker exists. An unparsable marker, or an empty one from
// an older Kafka, is valid but has no epoch.
func ReadCleanShutdown(fsys vfs.FS, dir string) (clean bool, brokerEpoch int64, err error) {
	name := dir + "/" + CleanShutdownFile
	content, err := ReadFile(fsys, name, maxMetaBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return false, NoBrokerEpoch, nil
	}
	if err != nil {
		return false, NoBrokerEpoch, err
	}
	brokerEpoch, err = ParseCleanShutdown(name, content)
	if err != nil {
		brokerEpoch = NoBrokerEpoch
	}
	return true, brokerEpoch, nil
}

// RemoveCleanShutdown durably removes the marker, if any, so that a later crash is detected.
func RemoveCleanShutdown(fsys vfs.FS, dir string) error {
	err := fsys.Remove(dir + "/" + CleanShutdownFile)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil {
		err = fsys.SyncDir(dir)
	}
	if err != nil {
		return fmt.Errorf("remove the clean shutdown marker: %w", err)
	}
	return nil
}
