package v1alpha1

import "k8s.io/apimachinery/pkg/util/intstr"

// HTTPCheck defines an HTTP/1.1 request and the expected response. Each request uses a new
// connection. Redirects are not followed.
type HTTPCheck struct {
	// method is the request method. Defaults to GET.
	// +kubebuilder:default=GET
	// +optional
	Method HTTPMethod `json:"method,omitempty"`

	// path is the request path, including any query string. Defaults to /.
	// +kubebuilder:default=/
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=1024
	// +kubebuilder:validation:XValidation:rule="self.matches('^/[!-~]*$')",message="must be a path that starts with / and contains only printable ASCII without spaces, such as /healthz"
	// +optional
	Path string `json:"path,omitempty"`

	// host is the value of the Host header (keepalived: virtualhost). Defaults to the real server's
	// address and port.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=259
	// +kubebuilder:validation:Pattern=`^[!-.0-~]+$`
	// +optional
	Host string `json:"host,omitempty"`

	// headers are additional request headers.
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=16
	// +optional
	Headers []HTTPHeader `json:"headers,omitempty"`

	// statuses are the status codes that pass, as numbers or ranges such as "200-299" (keepalived:
	// status_code). Defaults to 200-299.
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=16
	// +kubebuilder:validation:items:XIntOrString
	// +kubebuilder:validation:items:MaxLength=7
	// +kubebuilder:validation:items:Pattern=`^[1-5][0-9][0-9](-[1-5][0-9][0-9])?$`
	// +kubebuilder:validation:items:XValidation:rule="type(self) in [string] || int(self) >= 100 && int(self) <= 599",message="must be a status from 100 to 599, or a range like \"200-299\""
	// +optional
	Statuses []intstr.IntOrString `json:"statuses,omitempty"`

	// body defines conditions on the response body. If omitted, the body is not read, so a page that hangs
	// after its headers passes. To require the body with any content, set matches to "^".
	// +optional
	Body *HTTPBody `json:"body,omitempty"`

	// weight lets the real server set its weight in the response header
	// X-Load-Balancing-Endpoint-Weight (keepalived: misc_dynamic).
	// An empty object enables it. The configured weight applies if the header is
	// absent, the configured weight is 0, or the scheduler is mh.
	// +optional
	Weight *HTTPWeight `json:"weight,omitempty"`

	// endpoint sends the request to another server, such as a pod that runs a keepalived MISC_CHECK
	// script. The header X-Real-Server identifies the real server, for example 192.168.1.5:80. It
	// requires the check's port, and works only with realServers.
	// +optional
	Endpoint *HTTPEndpoint `json:"endpoint,omitempty"`
}

// HTTPWeight defines the range to which a reported weight is clamped.
//
// +kubebuilder:validation:XValidation:rule="self.minimum <= self.maximum",message="minimum must not exceed maximum"
type HTTPWeight struct {
	// minimum is the lowest weight. Defaults to 0, which lets a real server stop new connections.
	// The valid range is 0 to 65535.
	// +kubebuilder:default=0
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=65535
	// +optional
	Minimum int32 `json:"minimum,omitempty"`

	// maximum is the highest weight. Defaults to 255. The valid range is 1 to 65535.
	// +kubebuilder:default=255
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=65535
	// +optional
	Maximum int32 `json:"maximum,omitempty"`
}

// HTTPEndpoint is a server that reports the health of real servers.
//
// +kubebuilder:validation:XValidation:rule="has(self.address) != has(self.serviceName)",message="exactly one of address and serviceName is required"
type HTTPEndpoint struct {
	// address is the endpoint's IP address. The DirectorPool must allow it as a real server.
	// +optional
	Address IPAddress `json:"address,omitempty"`

	// serviceName is the name of a Service in the same namespace. The request goes to one of its
	// ready pods.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-a-z0-9]*[a-z0-9])?$`
	// +optional
	ServiceName string `json:"serviceName,omitempty"`
}

// HTTPMethod is an HTTP request method.
//
// +kubebuilder:validation:Enum=GET;HEAD;OPTIONS
type HTTPMethod string

// Values of HTTPMethod.
const (
	HTTPMethodGet     HTTPMethod = "GET"
	HTTPMethodHead    HTTPMethod = "HEAD"
	HTTPMethodOptions HTTPMethod = "OPTIONS"
)

// HTTPHeader is an HTTP request header.
type HTTPHeader struct {
	// name is the header name. Setting Host is equivalent to setting the host field.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=128
	// +kubebuilder:validation:Pattern=`^[-!#$%&'*+.^_|~0-9A-Za-z]+$`
	// +required
	Name string `json:"name,omitempty"`

	// value is the header value. It is visible to anyone who can read the VirtualServer.
	// +kubebuilder:validation:MaxLength=1024
	// +kubebuilder:validation:Pattern=`^[\t -~]*$`
	// +optional
	Value string `json:"value,omitempty"`
}

// HTTPBody defines conditions that a response body must all meet. At most 1 MiB is read; the check
// fails if a condition needs more.
//
// +kubebuilder:validation:MinProperties=1
type HTTPBody struct {
	// contains is a string that the body must contain.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=256
	// +optional
	Contains string `json:"contains,omitempty"`

	// matches is an RE2 regular expression that must match part of the body (keepalived: regex).
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=256
	// +kubebuilder:validation:XValidation:rule="''.matches(self) || !''.matches(self)",message="must be a regular expression (RE2)"
	// +optional
	Matches string `json:"matches,omitempty"`

	// matchesNot is an RE2 regular expression that must not match any part of the body (keepalived:
	// regex_no_match).
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=256
	// +kubebuilder:validation:XValidation:rule="''.matches(self) || !''.matches(self)",message="must be a regular expression (RE2)"
	// +optional
	MatchesNot string `json:"matchesNot,omitempty"`

	// md5 is the expected MD5 digest of the whole body in hexadecimal, as printed by genhash
	// (keepalived: digest).
	// +kubebuilder:validation:MinLength=32
	// +kubebuilder:validation:MaxLength=32
	// +kubebuilder:validation:Pattern=`^[0-9a-fA-F]{32}$`
	// +optional
	MD5 string `json:"md5,omitempty"`
}
