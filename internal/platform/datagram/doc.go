// Package datagram sends and receives on nonblocking sockets without entering the Go scheduler. A
// regular system call wakes the runtime's monitor thread, which costs an idle process several context
// switches for each packet.
package datagram
