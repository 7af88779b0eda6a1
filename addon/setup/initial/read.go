package initial

import (
	"fmt"

	"go.uber.org/zap"

	"sluice/addon/setup"
	"sluice/addon/sqs/elasticmq"
	"sluice/broker/addon"
)

// read returns the file that Init names, or nil. A set-up file may have any name, so that format
// is tried first.
func read(l addon.Launch) (*setup.File, error) {
	if l.Init == "" {
		return nil, nil
	}
	file, err := setup.Read(l.Init)
	if err == nil || !elasticmq.IsNamed(l.Init) {
		return file, err
	}
	file, warnings, err := elasticmq.Read(l.Init, l.Environ)
	if err != nil {
		return nil, err
	}
	if l.Static.SQSAddress() == "" {
		err = fmt.Errorf("%s declares SQS queues, but the endpoint is off: add --sqs localhost:9324, or set SLUICE_SQS", l.Init)
	}
	for _, warning := range warnings {
		l.Log.Warn("the ElasticMQ configuration may have a mistake", zap.Error(warning))
	}
	return file, err
}
