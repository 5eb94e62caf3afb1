package main

import (
	"cmp"
	"fmt"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/lvs-operator/lvs-operator/hack/lab/cluster"
	"github.com/lvs-operator/lvs-operator/hack/lab/guest"
	"github.com/lvs-operator/lvs-operator/hack/lab/wire"
)

func upCommand(name *string) *cobra.Command {
	var config cluster.Config
	var pods []string
	cmd := &cobra.Command{
		Use: "up", Short: "Create the lab and wait until its nodes are Ready", Args: usage(cobra.NoArgs),
		Long: "Create the lab and wait until its nodes are Ready. Without micromamba, the first run\n" +
			"builds Kubernetes from source, which takes about 15 minutes and 5 GB of disk.\n\n" +
			"Each worker has one of these pod networks:\n" +
			"  routed   a subnet per node (CNI ptp): 10.244.31.0/24 for worker1, ...\n" +
			"  bridge   on the LAN, through a bridge with the node's interface (CNI bridge)\n" +
			"  macvlan  on the LAN, through macvlan interfaces (CNI macvlan)\n" +
			"Pods on the LAN are dual-stack: .140 to .149 for worker1, .150 to .159 for worker2,\n" +
			"and so on for up to six workers. Pods on director nodes are always routed.",
		RunE: func(cmd *cobra.Command, _ []string) error {
			config.Name = *name
			for _, network := range pods {
				config.Pods = append(config.Pods, cluster.PodNetwork(network))
			}
			if err := config.Validate(); err != nil {
				return usageError{err}
			}
			if _, err := guest.ParseAccelerator(config.Accelerator); err != nil {
				return usageError{err}
			}
			lab, err := cluster.Up(cmd.Context(), config, cmd.ErrOrStderr())
			if err != nil {
				return err
			}
			fmt.Fprintf(cmd.OutOrStdout(), "export KUBECONFIG=%s\n", lab.Kubeconfig())
			return nil
		},
	}
	cmd.Flags().IntVar(&config.Directors, "directors", 2, "number of director nodes")
	cmd.Flags().IntVar(&config.Workers, "workers", 1, "number of worker nodes")
	cmd.Flags().StringSliceVar(&pods, "pods", nil, "pod networks of worker1, worker2, ..., as in `routed,bridge` (default all routed)")
	cmd.Flags().BoolVar(&config.SeparateManagement, "separate-management", false, "give nodes their InternalIP on the management network")
	cmd.Flags().IntVar(&config.MemoryMiB, "memory", 1536, "each node's memory in `MiB`")
	cmd.Flags().StringVar(&config.Accelerator, "accelerator", string(guest.Auto), "QEMU accelerator: kvm, tcg or auto (KVM if a trial boot succeeds)")
	return cmd
}

func downCommand(name *string) *cobra.Command {
	return &cobra.Command{
		Use: "down", Short: "Remove the lab, even if it is incomplete", Args: usage(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error { return cluster.Down(cmd.Context(), *name) },
	}
}

func statusCommand(name *string) *cobra.Command {
	return &cobra.Command{
		Use: "status", Short: "Show the nodes and hosts", Args: usage(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			lab, err := cluster.Open(*name)
			if err != nil {
				return err
			}
			members, err := lab.Status(cmd.Context())
			if err != nil {
				return err
			}
			table := tabwriter.NewWriter(cmd.OutOrStdout(), 0, 0, 3, ' ', 0)
			fmt.Fprintln(table, "NAME\tSTATE\tCUT\tPODS\tADDRESSES")
			for _, member := range members {
				fmt.Fprintf(table, "%s\t%s\t%s\t%s\t%s\n",
					member.Name, member.State, cutNames(member.Cuts), cmp.Or(string(member.Pods), "-"), strings.Join(member.Addresses, " "))
			}
			return table.Flush()
		},
	}
}

func cutNames(cuts []cluster.Cut) string {
	if len(cuts) == 0 {
		return "-"
	}
	var text []string
	for _, cut := range cuts {
		text = append(text, string(cut))
	}
	return strings.Join(text, ",")
}

func kubeconfigCommand(name *string) *cobra.Command {
	return &cobra.Command{
		Use: "kubeconfig", Short: "Print the path of the lab's kubeconfig", Args: usage(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			lab, err := cluster.Open(*name)
			if err != nil {
				return err
			}
			fmt.Fprintln(cmd.OutOrStdout(), lab.Kubeconfig())
			return nil
		},
	}
}

func execCommand(name *string) *cobra.Command {
	var stdin bool
	cmd := &cobra.Command{
		Use: "exec NODE|HOST -- COMMAND...", Short: "Run a command on a node or host", Args: usage(cobra.MinimumNArgs(2)),
		Long: "Run a command on a node or host and exit with its status. Nodes are reached over a\n" +
			"serial port, so partitions have no effect. Interrupting lab kills the command.",
		RunE: func(cmd *cobra.Command, args []string) error {
			lab, err := cluster.Open(*name)
			if err != nil {
				return err
			}
			streams := wire.Streams{Stdout: cmd.OutOrStdout(), Stderr: cmd.ErrOrStderr()}
			if stdin {
				streams.Stdin = cmd.InOrStdin()
			}
			code, err := lab.Exec(cmd.Context(), args[0], args[1:], streams)
			if err != nil {
				return err
			}
			if code != 0 {
				return exitError(code)
			}
			return nil
		},
	}
	cmd.Flags().BoolVarP(&stdin, "stdin", "i", false, "pass stdin to the command")
	return cmd
}

func killCommand(name *string) *cobra.Command {
	return &cobra.Command{
		Use: "kill NODE", Short: "Cut a node's power", Args: usage(cobra.ExactArgs(1)),
		RunE: withLab(name, func(cmd *cobra.Command, lab *cluster.Lab, args []string) error {
			return lab.Kill(cmd.Context(), args[0])
		}),
	}
}

func startCommand(name *string) *cobra.Command {
	return &cobra.Command{
		Use: "start NODE|HOST", Short: "Boot a node that is off, or start a host's responder", Args: usage(cobra.ExactArgs(1)),
		RunE: withLab(name, func(cmd *cobra.Command, lab *cluster.Lab, args []string) error {
			return lab.Start(cmd.Context(), args[0])
		}),
	}
}

func stopCommand(name *string) *cobra.Command {
	return &cobra.Command{
		Use: "stop HOST", Short: "Stop the responder on rs1 or rs2", Args: usage(cobra.ExactArgs(1)),
		RunE: withLab(name, func(cmd *cobra.Command, lab *cluster.Lab, args []string) error {
			return lab.Stop(cmd.Context(), args[0])
		}),
	}
}

func cutCommand(name *string) *cobra.Command {
	return &cobra.Command{
		Use: "cut NODE api|peers|gossip|lan|link|all", Short: "Partition a node", Args: usage(cobra.ExactArgs(2)),
		Long: "Partition a node. The host drops the node's traffic with:\n" +
			"  api     the API server\n" +
			"  peers   the other nodes, on both networks\n" +
			"  gossip  the other directors' gossip port\n" +
			"  lan     the LAN of the client and the real servers\n" +
			"  link    the LAN, by unplugging the cable, which the node detects at once\n" +
			"  all     both networks",
		RunE: withLab(name, func(cmd *cobra.Command, lab *cluster.Lab, args []string) error {
			return lab.Cut(cmd.Context(), args[0], cluster.Cut(args[1]))
		}),
	}
}

func healCommand(name *string) *cobra.Command {
	return &cobra.Command{
		Use: "heal NODE", Short: "Remove all partitions of a node", Args: usage(cobra.ExactArgs(1)),
		RunE: withLab(name, func(cmd *cobra.Command, lab *cluster.Lab, args []string) error {
			return lab.Heal(cmd.Context(), args[0])
		}),
	}
}

func loadCommand(name *string) *cobra.Command {
	return &cobra.Command{
		Use: "load IMAGE.tar [NODE...]", Short: "Import a container image into nodes", Args: usage(cobra.MinimumNArgs(1)),
		RunE: withLab(name, func(cmd *cobra.Command, lab *cluster.Lab, args []string) error {
			return lab.Load(cmd.Context(), args[0], args[1:]...)
		}),
	}
}

func withLab(name *string, run func(*cobra.Command, *cluster.Lab, []string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		lab, err := cluster.Open(*name)
		if err != nil {
			return err
		}
		return run(cmd, lab, args)
	}
}
