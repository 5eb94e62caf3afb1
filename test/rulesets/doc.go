// Package rulesets compares the nftables rules of typical nodes with the listings in testdata, which
// the real nft command has written. It also checks that an updated table equals a rewritten one.
// See docs/dev/design-rules.md.
package rulesets
