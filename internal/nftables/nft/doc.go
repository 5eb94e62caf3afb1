// Package nft has what the nftables tables of directors (package guard) and agents (package lasthop)
// have in common: matches and statements, the description of a table, and the transaction that
// writes it.
//
// Start with table.go and matches.go. notes.go defines how the guard passes facts about a packet to
// the last hop, and modules.go finds the kernel modules that are missing.
package nft
