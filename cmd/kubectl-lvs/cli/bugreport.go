package cli

import (
	"cmp"
	"context"
	"errors"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/bugreport"
)

func (s *session) bugReportCommand() *cobra.Command {
	var path string
	cmd := &cobra.Command{
		Use: "bug-report", Short: "Collect objects, events, logs and live data into one archive",
		Long: `Collect the operator's objects, events, logs and live data into one archive.

The command reads no Secret. It removes the notification URL, the headers, paths and payloads
of health checks, environment variables, and the annotations of other programs. The archive
still contains addresses and names.`,
		Args: cobra.NoArgs,
		RunE: s.connected(func(ctx context.Context, _ []string) error {
			report, err := bugreport.Collect(ctx, s.client, s.namespace)
			if err != nil {
				return err
			}
			path = cmp.Or(path, time.Now().Format("lvs-bug-report-20060102-150405.tar.gz"))
			file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
			if err != nil {
				return err
			}
			if err := errors.Join(report.Write(ctx, file), file.Close()); err != nil {
				return errors.Join(err, os.Remove(path))
			}
			return s.print(map[string]any{"file": path, "gaps": report.Gaps}, func() {
				s.warn(report.Gaps)
				printLine(s.stdout, "Wrote %s. It contains addresses and names; review it before you publish it.", path)
			})
		}),
	}
	cmd.Flags().StringVarP(&path, "file", "f", "", "Archive to create (default lvs-bug-report-DATE-TIME.tar.gz)")
	s.addOutputFlag(cmd)
	return cmd
}
