package main

import (
	"os"
	"path/filepath"
	"testing"
)

func TestOnlyTaggedTestsAreSelected(t *testing.T) {
	pkg := listedPackage{Dir: t.TempDir()}
	for _, file := range [][2]string{
		{"a_test.go", "//go:build kernel\nfunc TestMain(m *testing.M)\nfunc TestA(t *testing.T)"},
		{"b_test.go", "//go:build linux && kernel\nfunc TestB(t *testing.T)"},
		{"c_test.go", "//go:build !race && !kernel\nfunc TestC(t *testing.T)"},
		{"d_test.go", "func TestD(t *testing.T)"},
	} {
		pkg.TestGoFiles = append(pkg.TestGoFiles, file[0])
		if err := os.WriteFile(filepath.Join(pkg.Dir, file[0]), []byte(file[1]), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, tc := range []struct{ run, skip, want string }{
		{"", "", "^(TestA|TestB)$"},
		{"", "A", "^(TestB)$"},
		{"A/IPv6", "", "^(TestA)$/IPv6"},
		{"D", "", ""},
	} {
		if got, err := selectTests(pkg, options{run: tc.run, skip: tc.skip}); got != tc.want || err != nil {
			t.Errorf("-run %q -skip %q selects %q, %v, want %q", tc.run, tc.skip, got, err, tc.want)
		}
	}
}
