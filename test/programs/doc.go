// Package programs tests the health checks against real servers such as nginx, dnsmasq and Exim.
// The tests are in programs_test.go and need the build tag "programs".
package programs
