package balancing

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/conditions"
)

// Write saves a VirtualServer with the declared settings, or with the last good ones if they have a mistake,
// and stores the response in vs. It creates vs if that has no resourceVersion. vs must not be from the cache.
// defaults is the spec that the manager would give a new VirtualServer.
func (d *Declaration) Write(ctx context.Context, vs *v1alpha1.VirtualServer, defaults *v1alpha1.VirtualServerSpec) error {
	w := writer{client: d.tracker.Client, facts: &d.facts, vs: vs, defaults: defaults}
	if d.text == "" && versionOf(vs).fields == "" {
		return w.send(ctx, vs, nil)
	}
	// The VirtualServer also carries the Service's ports and source ranges, and a mistake in the annotation must not
	// block their updates. The settings are therefore tried in a dry run, and replaced if they are refused.
	s, mistake, err := w.choose(ctx, d.text, d.lastGood)
	if err != nil {
		return err
	}
	saved, err := w.save(ctx, s, nil)
	if err != nil {
		return err
	}
	*vs = *saved
	d.results[vs.Name] = result{
		version: versionOf(vs), at: d.tracker.Now(), mistake: mistake, lastGood: d.lastGood, ignored: withoutEffect(&vs.Spec, s),
		limitGap: conditions.LimitGap(&vs.Spec, false),
	}
	return nil
}

// writer tries settings on one VirtualServer.
type writer struct {
	client   client.Client
	facts    *Facts
	vs       *v1alpha1.VirtualServer
	defaults *v1alpha1.VirtualServerSpec
}

// choose returns the settings to write, and why they are not those in text, if so.
func (w writer) choose(ctx context.Context, text, lastGood string) (s settings, mistake string, err error) {
	if s, err = parse(text); err != nil {
		mistake = err.Error()
	} else if mistake, err = w.validate(ctx, s); err != nil || mistake == "" {
		return s, "", err
	}
	// The last good settings are an annotation too, which tenants can edit or remove. They are therefore validated
	// again on each use. Without them, the VirtualServer's current values take their place.
	if s, err = parse(lastGood); err != nil || lastGood == "" {
		if s, err = settingsIn(w.vs); err != nil {
			return nil, "", err
		}
	}
	kept, err := w.salvage(ctx, s)
	if err != nil {
		return nil, "", err
	}
	hasLastGood := len(kept) > 0
	kept, denials, err := w.withDenials(ctx, kept, text)
	switch dropped := slices.DeleteFunc(s.fields(), kept.has); {
	case len(dropped) > 0:
		mistake += "; the last good settings apply, except " + strings.Join(dropped, ", ")
	case hasLastGood:
		mistake += "; the last good settings apply"
	case denials == "":
		mistake += "; none of its settings apply"
	}
	return kept, mistake + denials, err
}

// salvage returns the fields of s that are still valid. The Service, its endpoints or its pool may have changed
// since they were accepted, and old settings must neither escape the rules nor block other updates.
func (w writer) salvage(ctx context.Context, s settings) (settings, error) {
	if mistake, err := w.validate(ctx, s); err != nil || mistake == "" {
		return s, err
	}
	// A refusal that does not depend on the settings, such as a quota's, must not cost any of them.
	if _, err := w.save(ctx, nil, dryRun); err != nil {
		return nil, err
	}
	kept := settings{}
	for _, field := range s.fields() {
		if field == fieldSchedulerFlags && !kept.has(fieldScheduler) {
			continue
		}
		trial := maps.Clone(kept)
		trial[field] = s[field]
		mistake, err := w.validate(ctx, trial)
		if err != nil {
			return nil, err
		}
		if mistake == "" {
			kept = trial
		}
	}
	return kept, nil
}

var dryRun = []string{metav1.DryRunAll}

// validate returns why the VirtualServer cannot have the settings, or "".
func (w writer) validate(ctx context.Context, s settings) (mistake string, err error) {
	if len(s) == 0 {
		return "", nil
	}
	vs, err := w.save(ctx, s, dryRun)
	if isRefusal(err) {
		return describe(err), nil
	}
	if err != nil {
		return "", err
	}
	if err := w.facts.permit(vs, s); err != nil {
		return err.Error(), nil
	}
	return "", nil
}

// save sends the VirtualServer with the settings, and returns the API server's response.
func (w writer) save(ctx context.Context, s settings, dryRun []string) (*v1alpha1.VirtualServer, error) {
	object, err := overlay(w.vs, w.defaults, s)
	if err != nil {
		return nil, err
	}
	if len(s) > 0 {
		// Otherwise the API server would drop a misspelled field, or a field that an older CRD lacks.
		w.client = client.WithFieldValidation(w.client, metav1.FieldValidationStrict)
	}
	if err := w.send(ctx, object, dryRun); err != nil {
		return nil, err
	}
	var saved v1alpha1.VirtualServer
	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(object.Object, &saved); err != nil {
		return nil, fmt.Errorf("%w: %w", errUndecodable, err)
	}
	return &saved, nil
}

// errUndecodable means that the schema accepts a value which the Go types do not, such as a number that overflows.
var errUndecodable = errors.New("a value is out of range")

func (w writer) send(ctx context.Context, object client.Object, dryRun []string) error {
	if object.GetResourceVersion() == "" {
		return w.client.Create(ctx, object, &client.CreateOptions{DryRun: dryRun})
	}
	return w.client.Update(ctx, object, &client.UpdateOptions{DryRun: dryRun})
}

// isRefusal reports whether the schema or an admission policy has rejected a request.
func isRefusal(err error) bool {
	return apierrors.IsInvalid(err) || apierrors.IsBadRequest(err) || apierrors.IsForbidden(err) || errors.Is(err, errUndecodable)
}

// describe words a refusal in terms of the annotation, whose author may not know the VirtualServer.
func describe(err error) string {
	if _, unknown, found := strings.Cut(err.Error(), "strict decoding error: "); found {
		return strings.ReplaceAll(unknown, `"spec.`, `"`)
	}
	status, ok := errors.AsType[*apierrors.StatusError](err)
	if !ok || status.ErrStatus.Details == nil {
		return err.Error()
	}
	var causes []string
	for _, cause := range status.ErrStatus.Details.Causes {
		if field, inSpec := strings.CutPrefix(cause.Field, "spec."); inSpec {
			causes = append(causes, field+": "+strings.Replace(cause.Message, cause.Field+" in body ", "", 1))
		} else if cause.Field == "spec" {
			causes = append(causes, strings.TrimPrefix(strings.TrimPrefix(cause.Message, "Invalid value: "), `"object": `))
		}
	}
	if len(causes) == 0 {
		return err.Error()
	}
	slices.Sort(causes) // The API server's order varies, and each new message is a new event.
	return strings.Join(causes, "; ")
}
