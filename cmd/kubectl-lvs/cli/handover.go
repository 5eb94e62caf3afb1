package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/cluster"
)

type handoverOptions struct {
	hold, release bool
	timeout       time.Duration
}

// handoverResult is the JSON output of handover.
type handoverResult struct {
	Director string `json:"director"`
	// Successors have taken over its groups.
	Successors []string `json:"successors,omitempty"`
	Held       bool     `json:"held"`
}

func (s *session) handoverCommand() *cobra.Command {
	var o handoverOptions
	cmd := &cobra.Command{
		Use: "handover DIRECTOR", Short: "Move the VIPs off a director without losing connections",
		Long: `Make a director hand its VIPs over to the other directors of its pool, and wait for that.

Priorities and the balancing of groups can move VIPs back later. --hold prevents that until
--release; the director still takes over if all others fail.`,
		Example: "  kubectl lvs handover lb-1\n  kubectl lvs handover lb-1 --hold\n  kubectl lvs handover lb-1 --release",
		Args:    oneArgument, ValidArgsFunction: s.complete(s.directors),
		RunE: s.connected(func(ctx context.Context, args []string) error {
			name := strings.TrimPrefix(strings.TrimPrefix(args[0], "node/"), "director/")
			result, err := s.handover(ctx, name, o)
			if err != nil {
				return err
			}
			return s.print(result, func() {
				switch {
				case o.release:
					printLine(s.stdout, "%s may become active again", name)
				case len(result.Successors) == 0:
					printLine(s.stdout, "%s is already a standby", name)
				default:
					printLine(s.stdout, "%s handed over to %s", name, strings.Join(result.Successors, ", "))
				}
				if result.Held {
					printLine(s.stdout, "It stays a standby until: kubectl lvs handover %s --release", name)
				}
			})
		}),
	}
	cmd.Flags().BoolVar(&o.hold, "hold", false, "Keep the director on standby afterward")
	cmd.Flags().BoolVar(&o.release, "release", false, "End a --hold")
	cmd.Flags().DurationVar(&o.timeout, "timeout", time.Minute, "Time limit for the handover")
	cmd.MarkFlagsMutuallyExclusive("hold", "release")
	s.addOutputFlag(cmd)
	return cmd
}

func (s *session) handover(ctx context.Context, name string, o handoverOptions) (result handoverResult, err error) {
	annotate := func(ctx context.Context, value string) error {
		return cluster.Annotate(ctx, s.client, &v1alpha1.Director{Name: name}, v1alpha1.AnnotationStandby, value)
	}
	result.Director = name
	if o.release {
		return result, annotate(ctx, "")
	}
	var director v1alpha1.Director
	if err := s.client.Get(ctx, client.ObjectKey{Name: name}, &director); err != nil {
		return result, err
	}
	peers, err := s.peersOf(ctx, &director)
	if err == nil && len(director.Status.Groups) > 0 {
		err = canTakeOver(peers)
	}
	if err != nil {
		return result, err
	}
	wasHeld := metav1.HasAnnotation(director.ObjectMeta, v1alpha1.AnnotationStandby)
	if err := annotate(ctx, "true"); err != nil {
		return result, err
	}
	result.Successors, err = s.awaitSuccessors(ctx, &director, o.timeout)
	result.Held = wasHeld || o.hold && err == nil
	if !result.Held {
		// An interrupted command must not leave the director held.
		err = errors.Join(err, annotate(context.WithoutCancel(ctx), ""))
	}
	return result, err
}

func (s *session) peersOf(ctx context.Context, director *v1alpha1.Director) ([]v1alpha1.Director, error) {
	var all v1alpha1.DirectorList
	err := s.client.List(ctx, &all)
	return slices.DeleteFunc(all.Items, func(d v1alpha1.Director) bool {
		return d.Name == director.Name || d.Spec.DirectorPoolName != director.Spec.DirectorPoolName
	}), err
}

// canTakeOver returns an error with the obstacle of each peer, unless one has none.
func canTakeOver(peers []v1alpha1.Director) error {
	text := "no other director of the pool can take over"
	for i := range peers {
		switch peer := &peers[i]; {
		case meta.IsStatusConditionFalse(peer.Status.Conditions, v1alpha1.ConditionAlive):
			text += "; " + peer.Name + " is down"
		case !meta.IsStatusConditionTrue(peer.Status.Conditions, v1alpha1.ConditionCandidate):
			text += "; the condition Candidate of " + peer.Name + " is not True"
		case metav1.HasAnnotation(peer.ObjectMeta, v1alpha1.AnnotationStandby):
			text += "; " + peer.Name + " is held until --release"
		default:
			return nil
		}
	}
	return errors.New(text)
}

// awaitSuccessors waits until peers report each of the director's groups with a later epoch.
func (s *session) awaitSuccessors(ctx context.Context, director *v1alpha1.Director, timeout time.Duration) ([]string, error) {
	for deadline := time.Now().Add(timeout); time.Now().Before(deadline); {
		peers, err := s.peersOf(ctx, director)
		if err != nil {
			return nil, err
		}
		var successors []string
		for _, old := range director.Status.Groups {
			later := func(g v1alpha1.GroupStatus) bool { return g.Group == old.Group && g.Epoch > old.Epoch }
			if i := slices.IndexFunc(peers, func(d v1alpha1.Director) bool { return slices.ContainsFunc(d.Status.Groups, later) }); i >= 0 {
				successors = append(successors, peers[i].Name)
			}
		}
		slices.Sort(successors)
		if len(successors) == len(director.Status.Groups) {
			return slices.Compact(successors), nil
		}
		if err := sleep(ctx, 500*time.Millisecond); err != nil {
			return nil, err
		}
	}
	return nil, fmt.Errorf("%s has not handed over after %s. Its successor must be equally healthy, synced and on a node that is not cordoned; "+
		"see kubectl describe directors.lvs-operator.io. Directors without status.version do not support this command", director.Name, timeout)
}
