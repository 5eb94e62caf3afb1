package v1alpha1

import "k8s.io/apimachinery/pkg/util/intstr"

// HTTPCheck is a request, and what its answer must be like. It is sent by HTTP/1.1 on a
// connection of its own. No redirect is followed: a 302 is an answer like any other.
type HTTPCheck struct {
	// method of the request.
	// +kubebuilder:default=GET
	// +optional
	Method HTTPMethod `json:"method,omitempty"`

	// path is what is asked for, from its first slash on, with the query if there is one.
	// +kubebuilder:default=/
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=1024
	// +kubebuilder:validation:XValidation:rule="self.matches('^/[!-~]*$')",message="must begin with / and have no spaces: /healthz, without http:// and the host"
	// +optional
	Path string `json:"path,omitempty"`

	// host is the header Host. Left out, it is the real server's address and port.
	// keepalived: virtualhost.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=259
	// +kubebuilder:validation:Pattern=`^[!-.0-~]+$`
	// +optional
	Host string `json:"host,omitempty"`

	// headers are sent besides.
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=16
	// +optional
	Headers []HTTPHeader `json:"headers,omitempty"`

	// statuses are those that pass: numbers, and ranges like "200-299". Left out, it is
	// that range. keepalived: status_code.
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=16
	// +kubebuilder:validation:items:XIntOrString
	// +kubebuilder:validation:items:MaxLength=7
	// +kubebuilder:validation:items:Pattern=`^[1-5][0-9][0-9](-[1-5][0-9][0-9])?$`
	// +kubebuilder:validation:items:XValidation:rule="type(self) in [string] || int(self) >= 100 && int(self) <= 599",message="must be a status from 100 to 599, or a range like \"200-299\""
	// +optional
	Statuses []intstr.IntOrString `json:"statuses,omitempty"`

	// body is what the answer's body must be like. Left out, it is not read.
	// +optional
	Body *HTTPBody `json:"body,omitempty"`

	// weight has the answer say the real server's weight, by the header
	// X-Load-Balancing-Endpoint-Weight, as kube-proxy's health port sends it. {} is enough. The
	// spec's weight counts while an answer has none, for a real server of weight 0, and with the
	// scheduler mh. keepalived: misc_dynamic.
	// +optional
	Weight *HTTPWeight `json:"weight,omitempty"`

	// endpoint is who is asked about the real server instead of itself, as a program that runs
	// an old script of keepalived (MISC_CHECK). It listens on port, which is required then, and
	// is told by the header X-Real-Server who is meant: 192.168.1.5:80. Only for realServers.
	// +optional
	Endpoint *HTTPEndpoint `json:"endpoint,omitempty"`
}

// HTTPWeight are the bounds of a weight that an answer says. What is beyond is cut.
//
// +kubebuilder:validation:XValidation:rule="self.minimum <= self.maximum",message="minimum must not be more than maximum"
type HTTPWeight struct {
	// minimum is the least weight, 0 to 65535. With 0 a real server can ask for no new connections.
	// +kubebuilder:default=0
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=65535
	// +optional
	Minimum int32 `json:"minimum,omitempty"`

	// maximum is the largest weight, 1 to 65535.
	// +kubebuilder:default=255
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=65535
	// +optional
	Maximum int32 `json:"maximum,omitempty"`
}

// HTTPEndpoint is who is asked about a real server.
//
// +kubebuilder:validation:XValidation:rule="has(self.address) != has(self.serviceName)",message="set either address or serviceName"
type HTTPEndpoint struct {
	// address of a host that the DirectorPool allows as a real server.
	// +optional
	Address IPAddress `json:"address,omitempty"`

	// serviceName names a Service of the namespace. The director asks a ready pod behind it.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-a-z0-9]*[a-z0-9])?$`
	// +optional
	ServiceName string `json:"serviceName,omitempty"`
}

// HTTPMethod is what a request wants.
//
// +kubebuilder:validation:Enum=GET;HEAD;OPTIONS
type HTTPMethod string

// What a request can want.
const (
	HTTPMethodGet     HTTPMethod = "GET"
	HTTPMethodHead    HTTPMethod = "HEAD"
	HTTPMethodOptions HTTPMethod = "OPTIONS"
)

// HTTPHeader is a header of a request.
type HTTPHeader struct {
	// name of the header. Host is the same as the field host.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=128
	// +kubebuilder:validation:Pattern=`^[-!#$%&'*+.^_|~0-9A-Za-z]+$`
	// +required
	Name string `json:"name,omitempty"`

	// value of the header. Everybody who may read the object can read it.
	// +kubebuilder:validation:MaxLength=1024
	// +kubebuilder:validation:Pattern=`^[\t -~]*$`
	// +optional
	Value string `json:"value,omitempty"`
}

// HTTPBody is what a body must be like. All that is given must hold. A body that is longer
// than 1 MiB is read no further, and fails if that is not enough.
//
// +kubebuilder:validation:MinProperties=1
type HTTPBody struct {
	// contains is text that must be in it.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=256
	// +optional
	Contains string `json:"contains,omitempty"`

	// matches is a regular expression (RE2) that must match in it. keepalived: regex.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=256
	// +kubebuilder:validation:XValidation:rule="''.matches(self) || !''.matches(self)",message="must be a regular expression (RE2)"
	// +optional
	Matches string `json:"matches,omitempty"`

	// matchesNot is a regular expression (RE2) that must match nowhere in it. keepalived:
	// regex_no_match.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=256
	// +kubebuilder:validation:XValidation:rule="''.matches(self) || !''.matches(self)",message="must be a regular expression (RE2)"
	// +optional
	MatchesNot string `json:"matchesNot,omitempty"`

	// md5 is the digest of the whole body in hexadecimal, as genhash prints it. keepalived:
	// digest.
	// +kubebuilder:validation:MinLength=32
	// +kubebuilder:validation:MaxLength=32
	// +kubebuilder:validation:Pattern=`^[0-9a-fA-F]{32}$`
	// +optional
	MD5 string `json:"md5,omitempty"`
}
