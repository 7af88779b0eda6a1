package config

import (
	"sluice/internal/contract/mirror"
	"sluice/internal/contract/mirror/definition"
)

var mirrorTopicRows = []Row{
	{Name: mirror.MarkKey, Type: String, NoDefault: true, Internal: true,
		Doc: "Present while a mirror copies the topic, which is then read-only. Only the brokers change it."},
}

// ValidateMirrors lets the controller check the mirrors in the cluster's configs.
func (Validator) ValidateMirrors(configs map[string]string) error {
	return definition.CheckConfigs(configs)
}

func isMirrorAudit(key string) bool {
	_, valid := mirror.ParseAuditKey(key)
	return valid
}

// describeMirrors returns the JSON of a broker's reports in pieces that fit the protocol's strings.
func describeMirrors(reports string, add func(key, value string)) {
	const pieceBytes = 32000
	for i := 0; reports != ""; i++ {
		size := min(pieceBytes, len(reports))
		add(mirror.PieceKey(i), reports[:size])
		reports = reports[size:]
	}
}
