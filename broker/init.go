package broker

import (
	"fmt"

	"go.uber.org/zap"

	"sluice/addon/setup"
	"sluice/addon/sqs/elasticmq"
)

// readInit returns the file that Init names, or nil. A set-up file may have any name, so that format
// is tried first.
func (c *Config) readInit(log *zap.Logger) (*setup.File, error) {
	if c.Init == "" {
		return nil, nil
	}
	file, err := setup.Read(c.Init)
	if err == nil || !elasticmq.IsNamed(c.Init) {
		return file, err
	}
	file, warnings, err := elasticmq.Read(c.Init, c.Environment)
	if err != nil {
		return nil, err
	}
	static, err := c.load()
	if err == nil && static.SQSAddress() == "" {
		err = fmt.Errorf("%s declares SQS queues, but the endpoint is off: add --sqs localhost:9324, or set SLUICE_SQS", c.Init)
	}
	for _, warning := range warnings {
		log.Warn("the ElasticMQ configuration may have a mistake", zap.Error(warning))
	}
	return file, err
}
