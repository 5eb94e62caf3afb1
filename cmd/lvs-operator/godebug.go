// Health checks must accept a certificate with a negative serial number, as curl does. Go has no
// option for one connection.
//
//go:debug x509negativeserial=1

package main
