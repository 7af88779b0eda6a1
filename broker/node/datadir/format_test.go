package datadir

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	"sluice/broker/config"
	"sluice/storage/vfs"
)

func TestFormat_CreatesKafkasDefaultDirectoryOnlyIfNamed(t *testing.T) {
	format := func(disk vfs.FS, sources config.Sources) error {
		file := map[string]string{
			"process.roles": "broker,controller", "node.id": "1", "controller.quorum.voters": "1@localhost:9093",
			"listeners": "PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093", "controller.listener.names": "CONTROLLER",
		}
		maps.Copy(file, sources.File)
		sources.File = file
		loaded, _, err := config.Load(sources)
		if err != nil {
			t.Fatal(err)
		}
		_, err = Format(disk, loaded, Formatting{ClusterID: "MkU3OEVBNTcwNTJENDM2Qg", IgnoreFormatted: true})
		return err
	}
	for _, named := range []config.Sources{
		{File: map[string]string{"log.dirs": "/tmp/kafka-logs"}},
		{File: map[string]string{"log.dir": "/tmp/kafka-logs"}},
		{Profile: map[string]string{"log.dirs": "/tmp/kafka-logs"}},
	} {
		disk := vfs.NewMem()
		if err := format(disk, config.Sources{}); !strings.Contains(fmt.Sprint(err), "set log.dirs") {
			t.Errorf("without a directory: %v", err)
		}
		if err := format(disk, named); err != nil {
			t.Errorf("with %v: %v", named, err)
		}
		if err := format(disk, config.Sources{}); err != nil {
			t.Errorf("a start script's format of existing data: %v", err)
		}
	}
}
