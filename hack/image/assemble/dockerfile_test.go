package assemble

import (
	"encoding/json"
	"os"
	"path"
	"regexp"
	"strings"
	"testing"
)

// stage is one stage of a Dockerfile.
type stage struct {
	from         string
	instructions []instruction
}

type instruction struct{ keyword, rest string }

// stages reads the Dockerfile of the repository.
func stages(t *testing.T) []stage {
	t.Helper()
	text, err := os.ReadFile("../../../Dockerfile")
	if err != nil {
		t.Fatal(err)
	}
	var found []stage
	for _, read := range instructions(string(text)) {
		switch {
		case read.keyword == "FROM":
			found = append(found, stage{from: read.rest})
		case len(found) == 0:
			t.Fatalf("%s before FROM", read.keyword)
		default:
			last := &found[len(found)-1]
			last.instructions = append(last.instructions, read)
		}
	}
	return found
}

// instructions splits a Dockerfile into instructions. It drops comments and joins continuation
// lines.
func instructions(text string) []instruction {
	var found []instruction
	continued := ""
	for line := range strings.SplitSeq(text, "\n") {
		line = strings.TrimSpace(line)
		if line == "" || strings.HasPrefix(line, "#") {
			continue
		}
		if begin, isContinued := strings.CutSuffix(line, `\`); isContinued {
			continued += begin
			continue
		}
		keyword, rest, _ := strings.Cut(continued+line, " ")
		found = append(found, instruction{strings.ToUpper(keyword), strings.TrimSpace(rest)})
		continued = ""
	}
	return found
}

// final describes the image that the last stage produces.
type final struct {
	Files      map[string]string // source paths by path in the image
	Links      map[string]string // targets of symbolic links by path in the image
	User       string
	Entrypoint []string
}

// addOutput adds the files and links that the build stage writes to /out.
func (f *final) addOutput(build stage) {
	files := regexp.MustCompile(`go build .* -o /out/ (.+)$|^cp (.+) /out/$`)
	links := regexp.MustCompile(`^for name in (.+); do ln -s (\S+) /out/\$name; done$`)
	for _, instruction := range build.instructions {
		if match := files.FindStringSubmatch(instruction.rest); match != nil {
			for source := range strings.FieldsSeq(match[1] + match[2]) {
				f.Files["/"+path.Base(source)] = "/out/" + path.Base(source)
			}
		}
		if match := links.FindStringSubmatch(instruction.rest); match != nil {
			for name := range strings.FieldsSeq(match[1]) {
				f.Links["/"+name] = match[2]
			}
		}
	}
}

func finalStage(t *testing.T) final {
	t.Helper()
	all := stages(t)
	last := all[len(all)-1]
	if last.from != "scratch" {
		t.Errorf("the final stage is FROM %s, want scratch", last.from)
	}
	result := final{Files: map[string]string{}, Links: map[string]string{}}
	for _, instruction := range last.instructions {
		switch instruction.keyword {
		case "COPY":
			words := strings.Fields(instruction.rest)
			if len(words) != 3 || words[0] != "--from=build" {
				t.Fatalf("COPY %s: want --from=build SOURCE TARGET", instruction.rest)
			}
			if words[1] == "/out/" && words[2] == "/" {
				result.addOutput(all[0])
			} else {
				result.Files[words[2]] = words[1]
			}
		case "USER":
			result.User = instruction.rest
		case "ENTRYPOINT":
			if err := json.Unmarshal([]byte(instruction.rest), &result.Entrypoint); err != nil {
				t.Fatalf("ENTRYPOINT %s: %v", instruction.rest, err)
			}
		default:
			t.Errorf("the final stage has %s, which hack/image does not implement", instruction.keyword)
		}
	}
	return result
}
