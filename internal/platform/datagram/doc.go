// Package datagram sends and receives without waiting, which package net cannot do.
package datagram
