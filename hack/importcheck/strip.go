package main

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

var (
	// A piece is a comment, a brace, a line end or a statement. The importer's parser is not used,
	// because its mistakes would then affect both sides.
	piece      = regexp.MustCompile(`[#!].*|[{}\n]|(?:"[^"\n]*"|\$\{\w+\}|[^#!{}\n])+`)
	blockStart = regexp.MustCompile(`^\s*(@\S+\s+)?((TCP|SMTP|DNS|UDP|PING|MISC|FILE|BFD)_CHECK|(HTTP|SSL)_GET|SSL|vrrp_script|track_script|notification_email)(\s|$)`)
	command    = regexp.MustCompile(`^\s*(@\S+\s+)?(\w*notif\w+|quorum_(up|down)|(startup|shutdown)_script|smtp_\w+|misc_path|script)(\s|$)`)
)

// strip removes scripts, notifications and checks from a keepalived.conf, and keeps its line numbers.
func strip(text string) string {
	depth, awaitsBrace := 0, false
	return piece.ReplaceAllStringFunc(text, func(p string) string {
		switch {
		case strings.TrimSpace(p) == "" || p[0] == '#' || p[0] == '!':
			return p
		case p == "{" && (awaitsBrace || depth > 0):
			depth, awaitsBrace = depth+1, false
		case p == "}" && depth > 0:
			depth--
		case depth == 0:
			awaitsBrace = blockStart.MatchString(p)
			if !awaitsBrace && !command.MatchString(p) {
				return p
			}
		}
		return ""
	})
}

// copyStripped copies a directory tree through strip.
func copyStripped(from, to string) error {
	return fs.WalkDir(os.DirFS(from), ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() {
			return err
		}
		text, err := os.ReadFile(filepath.Join(from, name))
		name = filepath.Join(to, name)
		return errors.Join(err, os.MkdirAll(filepath.Dir(name), 0o755), os.WriteFile(name, []byte(strip(string(text))), 0o644))
	})
}
