//go:build !linux

package health

import "syscall"

// KeepHalfOpen does nothing, because other systems run checks only in tests.
func KeepHalfOpen(int) error { return nil }

// reportUnreachable does nothing, for the same reason.
func reportUnreachable(string, string, syscall.RawConn) error { return nil }
