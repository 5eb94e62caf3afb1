package architecture

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"testing"
)

// Package firewall interprets the rules of other programs, and writes none.
func TestOnlyPackageNFTBuildsRules(t *testing.T) {
	lowLevel := regexp.MustCompile(`google/nftables/expr"|NFT_REG|\.AddRule\(&nftables`)
	exempt := regexp.MustCompile(`_test\.go$|/nftables/(nft|firewall)/`)
	for _, folder := range []string{"cmd", "controllers", "internal"} {
		err := filepath.WalkDir(filepath.Join(root, folder), func(path string, _ fs.DirEntry, err error) error {
			if err != nil || filepath.Ext(path) != ".go" || exempt.MatchString(path) {
				return err
			}
			source, err := os.ReadFile(path)
			if found := lowLevel.Find(source); found != nil {
				t.Errorf("%s uses %s", path, found)
			}
			return err
		})
		if err != nil {
			t.Error(err)
		}
	}
}
