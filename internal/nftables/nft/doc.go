// Package nft provides the nftables building blocks that the directors' table (package guard) and the
// agents' tables (package lasthop) share.
//
// Start with table.go, which describes a table, and transaction.go, which writes it. Rules are built
// from the expressions in expr.go, matches.go and family.go. marks.go defines how the guard passes
// information about a packet to the last hop, and modules.go detects missing kernel modules.
//
// A new process adopts the tables that an older version left, and identifies rules by their comments.
// Names and rule comments are therefore a stored format: change them only together with the rule.
package nft
