package directornodes

import "strings"

// splitSelector divides the directors' node selector into the labels that the manager
// writes and the labels that a node must already have. Labels of other domains mean
// something to other programs, so the manager writes one only where it is the whole
// selector and does not belong to Kubernetes.
//
// The chart's helper lvs-operator.writtenLabels applies the same rule to the admission policy.
func splitSelector(selector map[string]string) (written, required map[string]string) {
	written, required = map[string]string{}, map[string]string{}
	for key, value := range selector {
		if inDomain(key, "lvs-operator.io") || len(selector) == 1 && !inDomain(key, "kubernetes.io") && !inDomain(key, "k8s.io") {
			written[key] = value
		} else {
			required[key] = value
		}
	}
	return written, required
}

// inDomain reports whether the prefix of a label key is the domain or one of its subdomains.
func inDomain(key, domain string) bool {
	prefix, _, hasPrefix := strings.Cut(key, "/")
	return hasPrefix && (prefix == domain || strings.HasSuffix(prefix, "."+domain))
}
