// Package rulesets compares the nftables rules of typical nodes with the listings in testdata, which
// the real nft command has written. See docs/dev/design-rules.md.
package rulesets
