package keepalived

import (
	"fmt"
	"io/fs"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/source"
)

const (
	configDir = "/etc/keepalived/"
	// maxSearches bounds the patterns that are looked up, and maxWildcards the wildcards in a
	// pattern's directories, which could otherwise walk the whole disk.
	maxSearches  = 20_000
	maxWildcards = 2
)

var alternatives = regexp.MustCompile(`^(.*?)\{([^{}]*)\}(.*)$`)

func (p *preprocessor) include(at source.Pos, pattern string) error {
	names, err := p.search(at, pattern)
	if err != nil {
		return fmt.Errorf("%s: include: %w", at, err)
	}
	if len(names) == 0 {
		p.Errorf(at, "include %.200q matches no file; copy the director's whole configuration directory", pattern)
	}
	for _, name := range names {
		if slices.Contains(p.stack, filepath.Clean(name)) {
			return fmt.Errorf("%s: %s includes itself", at, name)
		}
		if info, err := fs.Stat(p.loader.FS, name); err != nil || !info.Mode().IsRegular() {
			p.Errorf(at, "%s is not included, because it is not a regular file", name)
			continue
		}
		file, err := p.loader.Load(name)
		if err != nil {
			return fmt.Errorf("%s: include: %w", at, err)
		}
		if err := p.file(file); err != nil {
			return err
		}
	}
	return nil
}

// search expands a pattern as glob(3) does, relative to the including file.
func (p *preprocessor) search(at source.Pos, pattern string) (names []string, err error) {
	p.searches++
	if p.searches > maxSearches || strings.Count(path.Dir(pattern), "*") > maxWildcards {
		return nil, fmt.Errorf("the input exceeds the limit of %d patterns, or %d wildcards in directory names", maxSearches, maxWildcards)
	}
	if m := alternatives.FindStringSubmatch(pattern); m != nil {
		for choice := range strings.SplitSeq(m[2], ",") {
			more, err := p.search(at, m[1]+choice+m[3])
			if err != nil {
				return nil, err
			}
			names = append(names, more...)
		}
		return names, nil
	}
	// The files are usually copies, and this host's own directory would belong to another director.
	if rest, found := strings.CutPrefix(pattern, configDir); found {
		if names, err = p.glob(filepath.Join(filepath.Dir(p.stack[0]), rest)); len(names) > 0 {
			return names, err
		}
	}
	if !path.IsAbs(pattern) {
		pattern = filepath.Join(filepath.Dir(at.File), pattern)
	}
	return p.glob(pattern)
}

func (p *preprocessor) glob(pattern string) ([]string, error) {
	hidden := func(name string) bool { return strings.HasPrefix(filepath.Base(name), ".") }
	names, err := fs.Glob(p.loader.FS, pattern)
	if !hidden(pattern) {
		names = slices.DeleteFunc(names, hidden)
	}
	return names, err
}
