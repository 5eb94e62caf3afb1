// Package datagram does what package net cannot: it sends and receives without waiting, sizes buffers beyond the
// host's limits, and detects their overflows.
package datagram
