package config

import (
	"io"

	"sluice/internal/properties"
)

// PropertiesBytesMax is the size limit of a properties file.
const PropertiesBytesMax = properties.MaxBytes

// ParseProperties reads a Java .properties file in UTF-8, Latin-1, or UTF-16 with a byte order
// mark. The last value of a repeated key wins.
func ParseProperties(r io.Reader) (map[string]string, error) { return properties.Read(r) }
