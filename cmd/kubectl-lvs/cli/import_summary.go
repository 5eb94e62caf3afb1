package cli

import (
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/source"
)

// importCounts summarizes a result that has output. It counts ranges only if there are any for Services.
func importCounts(result importer.Result) string {
	ranges := 0
	for _, rule := range result.Pool.Spec.Allow {
		if rule.Services != "" {
			ranges += len(rule.Addresses)
		}
	}
	objects := fmt.Sprintf("VirtualServers: %d", len(result.VirtualServers))
	if ranges > 0 {
		objects += fmt.Sprintf(", ranges: %d", ranges)
	}
	return fmt.Sprintf("%s, errors: %d, warnings: %d.", objects, result.Report.Count(source.Error), result.Report.Count(source.Warning))
}

// nextStep names what the chosen format leaves to do.
func nextStep(result importer.Result) string {
	switch {
	case result.Format == importer.FormatVirtualServers:
		return "They need the chart values of --output values."
	case result.Format == importer.FormatManifest:
		return fmt.Sprintf("If the chart creates DirectorPool %s, do not apply this output: use --output values.", result.Pool.Name)
	case len(result.VirtualServers)+len(result.Drafts) > 0:
		return "Merge the output into your values file, then apply that of --output virtualservers."
	}
	return "Merge the output into your values file."
}

// importCall is the command line of an import.
type importCall struct {
	files       []string
	flags       []source.Flag
	allMessages bool
}

// givenFlags returns the flags that affect the import. The others may hold credentials.
func givenFlags(cmd *cobra.Command) (given []source.Flag) {
	own := cmd.LocalFlags()
	cmd.Flags().Visit(func(flag *pflag.Flag) {
		affectsOutput := own.Lookup(flag.Name) != nil && flag.Name != allMessagesFlag
		if !affectsOutput && flag.Name != "namespace" {
			return
		}
		value := flag.Value.String()
		if list, isList := flag.Value.(pflag.SliceValue); isList {
			value = strings.Join(list.GetSlice(), ",")
		}
		given = append(given, source.Flag{Name: flag.Name, Value: value})
	})
	return given
}

// printRetry says how to resolve the errors of a report.
func (c importCall) printRetry(out io.Writer, summary string, report source.Report) {
	remedies, unresolved := report.Remedies()
	if unresolved > 0 {
		summary += fmt.Sprintf(" No flag resolves %d of the errors: follow their messages.", unresolved)
	}
	printLine(out, "%s", summary)
	if len(remedies) > 0 {
		printLine(out, "Read the errors, fill in any placeholders in capitals, and import again:")
		printLine(out, "  %s", c.commandWith(remedies))
	}
}

func (c importCall) commandWith(remedies []source.Flag) string {
	given := c.flags
	// All other remedies add to a list.
	if isOutput := func(f source.Flag) bool { return f.Name == "output" }; slices.ContainsFunc(remedies, isOutput) {
		given = slices.DeleteFunc(slices.Clone(given), isOutput)
	}
	words := []string{"kubectl lvs import"}
	for _, file := range c.files {
		words = append(words, shellWord(file))
	}
	for _, flag := range slices.Concat(given, remedies) {
		words = append(words, "--"+flag.Name, shellWord(flag.Value))
	}
	return strings.Join(words, " ")
}

var plainShellWord = regexp.MustCompile(`^[-\w./:=,@]+$`)

// shellWord quotes text for a POSIX shell. It can come from the imported files.
func shellWord(text string) string {
	if plainShellWord.MatchString(text) {
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}
