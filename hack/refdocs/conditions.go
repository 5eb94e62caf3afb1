package main

import (
	"cmp"
	"errors"
	"fmt"
	"go/ast"
	"go/token"
	"io/fs"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
	"text/template"
)

// A reason is a string constant whose name starts with Reason, reason or Event, or whose type is Reason. The page shows the first
// sentence of its comment at each place that the comment lists, unless the item has a sentence of its own:
//
//	// ReasonLinkDown means that the interface is down. Later sentences are for developers.
//	//   - Director Candidate (False)
//	//   - VirtualServer Ready (False): The VIP's interface has failed.
//
// A place is a kind and a condition, or a name that the template passes to "reasons". Deprecated reasons are omitted.
//
// For a condition type, the page shows the first paragraph of the comment, or the item that names the kind.
var (
	reasonName    = regexp.MustCompile(`^([Rr]eason|Event)[A-Z]`)
	conditionName = regexp.MustCompile(`^(Pod)?Condition[A-Z]`)
	listItem      = regexp.MustCompile(`(?m)^  - ([^(:\n]+?)(?: \(([^)]+)\))?(?:: (.+))?$`)
	firstSentence = regexp.MustCompile(`^.+?\.( |$)`)
)

// A constant is a string constant with its comment.
type constant struct{ name, value, comment string }

// text returns the first paragraph of the comment, without its list.
func (c constant) text() string { return prose(listItem.ReplaceAllString(c.comment, "")) }

// A catalog holds the conditions and reasons, and tracks which of them the page has shown.
type catalog struct {
	conditions map[string]constant // by type
	unshown    map[string]bool     // condition types
	entries    map[string][]string // by place, until they are shown
	headings   map[string]bool
}

func conditionsPage(repository fs.FS, layout string) (string, error) {
	packages, err := parsePackages(repository)
	if err != nil {
		return "", err
	}
	c := catalog{conditions: map[string]constant{}, unshown: map[string]bool{}, entries: map[string][]string{}, headings: map[string]bool{}}
	var problems []error
	for _, file := range slices.Concat(slices.Collect(maps.Values(packages))...) {
		for _, declaration := range file.Decls {
			if block, ok := declaration.(*ast.GenDecl); ok && block.Tok == token.CONST {
				problems = append(problems, c.addBlock(block))
			}
		}
	}
	if err := errors.Join(problems...); err != nil {
		return "", err
	}
	page, err := execute(layout, template.FuncMap{"condition": c.condition, "reasons": c.reasons})
	if omitted := slices.Concat(slices.Sorted(maps.Keys(c.unshown)), slices.Sorted(maps.Keys(c.entries))); err == nil && len(omitted) > 0 {
		return "", fmt.Errorf("the template has no section for %q", omitted)
	}
	return page, err
}

func (c catalog) addBlock(block *ast.GenDecl) error {
	var problems []error
	for _, spec := range block.Specs {
		spec := spec.(*ast.ValueSpec)
		if len(spec.Values) != 1 || literal(spec.Values[0]) == "" {
			continue
		}
		found := constant{spec.Names[0].Name, literal(spec.Values[0]), cmp.Or(spec.Doc, block.Doc).Text()}
		switch {
		case strings.Contains(found.comment, "\nDeprecated: "):
		case conditionName.MatchString(found.name):
			c.conditions[found.value], c.unshown[found.value] = found, true
		case reasonName.MatchString(found.name), nameOf(spec.Type) == "Reason":
			problems = append(problems, c.addReason(found))
		}
	}
	return errors.Join(problems...)
}

func (c catalog) addReason(reason constant) error {
	meaning, explained := strings.CutPrefix(reason.text(), reason.name+" means that ")
	meaning = strings.TrimSpace(firstSentence.FindString(meaning))
	places := listItem.FindAllStringSubmatch(reason.comment, -1)
	if !explained || meaning == "" || len(places) == 0 {
		return fmt.Errorf(`%s needs a comment with the sentence "%[1]s means that ...", and a list such as "  - Director Ready (False)"`, reason.name)
	}
	if !strings.HasPrefix(meaning, "kube-") { // Names such as kube-proxy are never capitalized.
		meaning = strings.ToUpper(meaning[:1]) + meaning[1:]
	}
	for _, item := range places {
		place, status, own := item[1], item[2], item[3]
		c.entries[place] = append(c.entries[place], entry(reason.value, status, cmp.Or(own, meaning)))
	}
	return nil
}

// condition returns the section of a kind's condition.
func (c catalog) condition(kind, conditionType string) (string, error) {
	found := c.conditions[conditionType]
	text, explained := strings.CutPrefix(found.text(), found.name+" ")
	if !explained {
		return "", fmt.Errorf("the condition %s needs a constant with a comment that starts with its name", conditionType)
	}
	delete(c.unshown, conditionType)
	text = "`" + conditionType + "` " + text
	for _, item := range listItem.FindAllStringSubmatch(found.comment, -1) {
		if item[1] == kind {
			text = item[3]
		}
	}
	short := path.Base(conditionType)
	heading := short
	if c.headings[short] {
		heading += " of a " + kind
	}
	c.headings[short] = true
	return strings.TrimSpace(fmt.Sprintf("### %s\n\n%s\n\n%s", heading, text, c.reasons(kind+" "+short))), nil
}

// reasons returns the list of a place's reasons, in alphabetical order.
func (c catalog) reasons(place string) string {
	list := slices.Sorted(slices.Values(c.entries[place]))
	delete(c.entries, place)
	return strings.Join(list, "\n")
}
