// Package programs tests the health checks against real servers such as nginx, Exim and MariaDB.
// The tests need the build tag "programs".
package programs
