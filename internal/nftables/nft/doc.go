// Package nft provides the nftables building blocks that the directors' table (package guard) and the
// agents' tables (package lasthop) share.
//
// Start with table.go, which describes a table, and transaction.go, which writes it. Rules consist of the
// selectors in selectors.go and headers.go, the operators in value.go, and the statements in
// statements.go. marks.go defines how the guard passes information about a packet to the last hop,
// and modules.go detects missing kernel modules. See docs/dev/design-rules.md.
//
// A new process adopts the tables that another version left. The names of chains and sets are
// therefore a stored format: a new hook, priority or key type needs a new name.
package nft
