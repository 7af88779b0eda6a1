//go:build !linux

package child

import "syscall"

// endWithParent has no effect here, so a child outlives a parent that is killed.
func endWithParent() *syscall.SysProcAttr { return nil }
