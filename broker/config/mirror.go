package config

import (
	"sluice/protocol/ext/mirror"
	"sluice/protocol/ext/mirror/definition"
)

var mirrorTopicRows = []Row{
	{Name: mirror.MarkKey, Type: String, NoDefault: true, Internal: true,
		Doc: "Present while a mirror copies the topic, which is then read-only. Only the brokers change it."},
}

// ValidateMirrors lets the controller check the mirrors in the cluster's configs.
func (Validator) ValidateMirrors(configs map[string]string) error {
	return definition.CheckConfigs(configs)
}
