package v1alpha1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// HealthCheck is a probe that each director runs periodically against every real server. Probes of
// one check never overlap: if a probe takes longer than the interval, the next one waits.
//
// +kubebuilder:validation:XValidation:rule="!has(self.http) || self.type == 'HTTP'",message="http requires type HTTP"
// +kubebuilder:validation:XValidation:rule="!has(self.grpc) || self.type == 'GRPC'",message="grpc requires type GRPC"
// +kubebuilder:validation:XValidation:rule="!has(self.smtp) || self.type == 'SMTP'",message="smtp requires type SMTP"
// +kubebuilder:validation:XValidation:rule="!has(self.dns) || self.type == 'DNS'",message="dns requires type DNS"
// +kubebuilder:validation:XValidation:rule="!has(self.udp) || self.type == 'UDP'",message="udp requires type UDP"
// +kubebuilder:validation:XValidation:rule="!has(self.tls) || self.type in ['TCP', 'HTTP', 'GRPC', 'SMTP']",message="tls requires type TCP, HTTP, GRPC or SMTP"
// +kubebuilder:validation:XValidation:rule="!has(self.port) || self.type != 'ICMP'",message="port cannot be set for type ICMP"
// +kubebuilder:validation:XValidation:rule="!has(self.target) || self.target != 'VirtualAddress' || self.type == 'TCP' && !has(self.port) && !has(self.tls)",message="target VirtualAddress requires type TCP, without port or tls"
// +kubebuilder:validation:XValidation:rule="!has(self.http) || !has(self.http.endpoint) || has(self.port)",message="http.endpoint requires port"
// +kubebuilder:validation:XValidation:rule="self.type != 'VIP' || has(self.port) && !has(self.target)",message="type VIP requires port, without target"
type HealthCheck struct {
	// name identifies the check within the VirtualServer. Defaults to "default".
	// +kubebuilder:default=default
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-a-z0-9]*[a-z0-9])?$`
	// +optional
	Name string `json:"name,omitempty"`

	// type is the kind of probe. TCP, the default, passes if the server answers a SYN (keepalived:
	// TCP_CHECK). Without tls, it resets the connection before the server's program can accept it.
	// HTTP requests a page (HTTP_GET, or SSL_GET with tls). GRPC calls the gRPC health
	// service. SMTP greets a mail server (SMTP_CHECK). DNS queries a name server (DNS_CHECK). UDP
	// sends a datagram (UDP_CHECK). ICMP sends an echo request (PING_CHECK). APIServer requests /readyz from
	// this cluster's API server on a selected node, if the DirectorPool allows that. VIP is like TCP with
	// the target VirtualAddress, but probes only port, which must be among the VirtualServer's TCP ports.
	// +kubebuilder:default=TCP
	// +optional
	Type HealthCheckType `json:"type,omitempty"`

	// port is the port to probe. Its result applies to all ports of the VirtualServer. If omitted,
	// each port is probed separately, and each result applies only to that port.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=65535
	// +optional
	Port int32 `json:"port,omitempty"`

	// target is the address that a TCP check connects to. RealServer, the default, uses the real
	// server's own address. VirtualAddress connects to the VIP by direct routing, which also
	// detects a server that lacks the VIP or does not listen on it. Directors, and real servers
	// that do not use direct routing, are always probed at their own address. For one port, or with
	// a port range, use the type VIP.
	// +optional
	Target HealthCheckTarget `json:"target,omitempty"`

	// interval is the time between the starts of consecutive probes (keepalived: delay_loop).
	// Defaults to 2s. The valid range is 100ms to 1h.
	// +kubebuilder:default="2s"
	// +kubebuilder:validation:Type=string
	// +kubebuilder:validation:MaxLength=32
	// +kubebuilder:validation:Pattern=`^([0-9]{1,9}(\.[0-9]{1,9})?(ms|s|m|h))+$`
	// +kubebuilder:validation:XValidation:rule="duration(self) >= duration('100ms') && duration(self) <= duration('1h')",message="must be from 100ms to 1h"
	// +optional
	Interval metav1.Duration `json:"interval,omitzero"`

	// timeout is the time after which a probe fails (keepalived: connect_timeout). Defaults to 1s.
	// The valid range is 10ms to 5m. A UDP check with an optional reply waits at least 4s, unless its
	// onUnreachable is Ignore.
	// +kubebuilder:default="1s"
	// +kubebuilder:validation:Type=string
	// +kubebuilder:validation:MaxLength=32
	// +kubebuilder:validation:Pattern=`^([0-9]{1,9}(\.[0-9]{1,9})?(ms|s|m|h))+$`
	// +kubebuilder:validation:XValidation:rule="duration(self) >= duration('10ms') && duration(self) <= duration('5m')",message="must be from 10ms to 5m"
	// +optional
	Timeout metav1.Duration `json:"timeout,omitzero"`

	// failureThreshold is the number of consecutive failures after which a real server is down
	// (keepalived: retry + 1). Defaults to 3. The valid range is 1 to 100.
	// +kubebuilder:default=3
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=100
	// +optional
	FailureThreshold int32 `json:"failureThreshold,omitempty"`

	// successThreshold is the number of consecutive successes after which a failed real server is
	// up again. Defaults to 2; keepalived always uses 1. The valid range is 1 to 100.
	// +kubebuilder:default=2
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=100
	// +optional
	SuccessThreshold int32 `json:"successThreshold,omitempty"`

	// retryInterval replaces interval after a healthy real server fails a probe, until it passes
	// one or is marked down (keepalived: delay_before_retry). Defaults to 1s. The valid range is
	// 10ms to 1h.
	// +kubebuilder:default="1s"
	// +kubebuilder:validation:Type=string
	// +kubebuilder:validation:MaxLength=32
	// +kubebuilder:validation:Pattern=`^([0-9]{1,9}(\.[0-9]{1,9})?(ms|s|m|h))+$`
	// +kubebuilder:validation:XValidation:rule="duration(self) >= duration('10ms') && duration(self) <= duration('1h')",message="must be from 10ms to 1h"
	// +optional
	RetryInterval metav1.Duration `json:"retryInterval,omitzero"`

	// initialState is the state of a new real server until its first check result. With Down, the
	// default, it receives no connections until it passes (keepalived: alpha). With Up, it receives
	// them immediately. A director restart preserves the state of real servers that are already
	// programmed.
	// +kubebuilder:default=Down
	// +optional
	InitialState InitialState `json:"initialState,omitempty"`

	// http configures a check of type HTTP. By default, the check requests / and expects a status
	// from 200 to 299. It follows no redirects.
	// +optional
	HTTP *HTTPCheck `json:"http,omitempty"`

	// grpc configures a check of type GRPC. By default, the check requests the overall health of
	// the server.
	// +optional
	GRPC *GRPCCheck `json:"grpc,omitempty"`

	// smtp configures a check of type SMTP.
	// +optional
	SMTP *SMTPCheck `json:"smtp,omitempty"`

	// dns configures a check of type DNS. By default, the check queries the SOA record of the root
	// zone, as keepalived does.
	// +optional
	DNS *DNSCheck `json:"dns,omitempty"`

	// udp configures a check of type UDP. By default, the check sends an empty datagram and accepts
	// any reply.
	// +optional
	UDP *UDPCheck `json:"udp,omitempty"`

	// tls makes the check use implicit TLS, such as HTTPS or SMTPS. An empty object enables it.
	// The check fails if the server offers only DHE key exchange.
	// +optional
	TLS *TLSCheck `json:"tls,omitempty"`
}

// HealthCheckType is a kind of health check.
//
// +kubebuilder:validation:Enum=TCP;HTTP;GRPC;SMTP;DNS;UDP;ICMP;APIServer;VIP
type HealthCheckType string

// Values of HealthCheckType.
const (
	// HealthCheckTCP tests whether a port answers a SYN.
	HealthCheckTCP HealthCheckType = "TCP"
	// HealthCheckHTTP sends an HTTP request.
	HealthCheckHTTP HealthCheckType = "HTTP"
	// HealthCheckGRPC calls grpc.health.v1.Health.
	HealthCheckGRPC HealthCheckType = "GRPC"
	// HealthCheckSMTP greets a mail server.
	HealthCheckSMTP HealthCheckType = "SMTP"
	// HealthCheckDNS queries a name server.
	HealthCheckDNS HealthCheckType = "DNS"
	// HealthCheckUDP sends a datagram.
	HealthCheckUDP HealthCheckType = "UDP"
	// HealthCheckICMP sends an echo request.
	HealthCheckICMP HealthCheckType = "ICMP"
	// HealthCheckAPIServer requests /readyz from an API server of this cluster.
	HealthCheckAPIServer HealthCheckType = "APIServer"
	// HealthCheckVIP connects to one port of the VIP on each real server.
	HealthCheckVIP HealthCheckType = "VIP"
)

// HealthCheckTarget selects the address that a check connects to.
//
// +kubebuilder:validation:Enum=RealServer;VirtualAddress
type HealthCheckTarget string

// Values of HealthCheckTarget.
const (
	HealthCheckRealServer     HealthCheckTarget = "RealServer"
	HealthCheckVirtualAddress HealthCheckTarget = "VirtualAddress"
)

// InitialState is the state of a real server before its first check result.
//
// +kubebuilder:validation:Enum=Down;Up
type InitialState string

// Values of InitialState.
const (
	InitialStateDown InitialState = "Down"
	InitialStateUp   InitialState = "Up"
)

// PassiveDetection enables or disables passive failure detection.
//
// +kubebuilder:validation:Enum=Enabled;Disabled
type PassiveDetection string

// Values of PassiveDetection.
const (
	PassiveDetectionEnabled  PassiveDetection = "Enabled"
	PassiveDetectionDisabled PassiveDetection = "Disabled"
)
