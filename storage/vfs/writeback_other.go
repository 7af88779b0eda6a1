//go:build !linux || !(amd64 || arm64)

package vfs

import "os"

func writeBack(*os.File) error { return nil }
