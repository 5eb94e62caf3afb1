// Command runner is the part of the data path benchmark that runs in the rig's guest. hosts.go and
// balancers.go set up the paths, workloads.go sends the traffic, and measure.go counts its cost.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"slices"
	"strconv"

	"github.com/lvs-operator/lvs-operator/hack/bench/datapath/plan"
	"github.com/lvs-operator/lvs-operator/hack/bench/programs"
)

const usage = `usage: runner up VIPS PATH...         create the hosts and program the load balancers
       runner join                    give all nodes the rules of kube-proxy
       runner measure ROUNDS PATH...  print the samples as JSON
       runner http ROUNDS PATH...     print the samples of wrk and nginx as JSON
       runner egress ROUNDS PATH      set up a path, and print the samples of connections from its pod
       runner ranges ROUNDS PATH...   set up paths with source ranges, and print their samples
       runner sync CONNECTIONS PATH   print the cost of the sync daemons as JSON
       runner worst 1 PATH...         print the samples of the worst cases as JSON
       runner flood N PATH WORKLOAD   repeat an operation, for a profile`

func main() { programs.Main(run) }

func run(ctx context.Context, args []string) error {
	if slices.Equal(args, []string{"join"}) {
		return joinCluster(ctx)
	}
	if len(args) < 3 {
		return errors.New(usage)
	}
	paths := slices.DeleteFunc(append(plan.Paths(), plan.RangePaths()...), func(p plan.Path) bool { return !slices.Contains(args[2:], p.Name) })
	count, err := strconv.Atoi(args[1])
	if err != nil || len(paths) == 0 {
		return errors.New(usage)
	}
	var result any
	switch args[0] {
	case "up":
		return up(ctx, count, paths)
	case "flood":
		_, err = sample(paths[0], plan.Workload(args[len(args)-1]), plan.IPv4, count)
		return err
	case "measure":
		result, err = measure(count, paths)
	case "http":
		result, err = measureHTTP(ctx, count, paths)
	case "egress":
		result, err = measureEgress(ctx, count, paths[0])
	case "ranges":
		result, err = measureRanges(ctx, count, paths)
	case "worst":
		result, err = measureWorstCases(ctx, paths)
	case "sync":
		result, err = measureSync(ctx, count, paths[0])
	default:
		return errors.New(usage)
	}
	if err != nil {
		return err
	}
	return json.NewEncoder(os.Stdout).Encode(result)
}
