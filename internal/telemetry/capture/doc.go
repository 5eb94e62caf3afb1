// Package capture records where a node sees one client's packets, for kubectl lvs why --trace. It holds no socket
// and no memory between traces. Start with Run: filter.go selects packets in the kernel, decode.go reads their
// headers, and recorder.go counts them. Clients samples the packets of all clients, for kubectl lvs top --by client.
package capture
