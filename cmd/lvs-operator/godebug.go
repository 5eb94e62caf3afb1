// Health checks must accept a certificate with a negative serial number, as curl does. Go has no
// option for one connection.
//
//go:debug x509negativeserial=1

// Go prefers P-384 to X25519, and ignores the order of CurvePreferences. That would more than double
// the CPU time of a TLS health check, here and on the real server. A TLS 1.3 server with only P-384
// needs one more round trip instead.
//
//go:debug tlsdemote256ecc=0

package main
