package v1alpha1

// Condition types of a VirtualServer. docs/reference/conditions.md lists the reasons of each
// condition with their remedies.
const (
	// ConditionAccepted indicates whether the spec is valid and permitted. A rejected VirtualServer
	// is not programmed at all.
	ConditionAccepted = "Accepted"

	// ConditionProgrammed indicates whether an active director has programmed and announces every
	// VIP.
	ConditionProgrammed = "Programmed"

	// ConditionReady indicates whether a VirtualServer is programmed and each of its ports has at
	// least one healthy real server, or a quorum if one is set.
	//
	// On a Director, it indicates whether the desired state is programmed. On a RealServerNode, it
	// indicates whether the agent has prepared all pods.
	ConditionReady = "Ready"
)

// Additional condition types of a Director or a RealServerNode.
const (
	// ConditionCandidate indicates whether the director may become active.
	ConditionCandidate = "Candidate"

	// ConditionAPIReachable indicates whether the director can reach the API server. If it cannot,
	// it keeps forwarding with its last known configuration.
	ConditionAPIReachable = "APIReachable"

	// ConditionAddressConflict indicates whether another host has answered for an announced VIP
	// within the last minute. False is the healthy state.
	ConditionAddressConflict = "AddressConflict"

	// ConditionEarlyTakeover indicates whether a standby can replace a dead node before its Lease
	// expires. It is absent while no other director is active.
	ConditionEarlyTakeover = "EarlyTakeover"

	// ConditionAnnouncementsSeen indicates whether the director receives the other directors'
	// announcements. If it does not, a switch or hypervisor may be dropping them, and clients may
	// not follow a failover.
	ConditionAnnouncementsSeen = "AnnouncementsSeen"

	// ConditionConnectionsTracked indicates whether connection tracking works for the connections
	// that a node forwards to its pods. It is absent from a RealServerNode that forwards none.
	ConditionConnectionsTracked = "ConnectionsTracked"

	// ConditionFlowCache indicates whether a node's flow cache works on all interfaces that need it. It is
	// absent from a RealServerNode if the cache is disabled, or if the node forwards nothing.
	ConditionFlowCache = "FlowCache"

	// ConditionAlive indicates whether the director is running. The director that holds the Lease
	// of group 0 writes it for all directors. While it is False, the rest of the status is stale,
	// including the active groups.
	ConditionAlive = "Alive"

	// ConditionKernelAnswers indicates whether the kernel also answers ARP requests and neighbor
	// solicitations for the VIPs. It does so while there is no standby, so that the VIPs survive a
	// restart of the director. A peer must not become a candidate until this has stopped.
	ConditionKernelAnswers = "KernelAnswers"

	// ConditionIPVSAvailable indicates whether the kernel has IPVS and every scheduler that a
	// VirtualServer uses.
	ConditionIPVSAvailable = "IPVSAvailable"

	// ConditionFullyProgrammed indicates whether the kernel has accepted all VIPs. While it is
	// False, the director ranks last and hands over to a fully programmed peer, if there is one.
	ConditionFullyProgrammed = "FullyProgrammed"

	// ConditionConnectionsSynced indicates whether the director has received the other
	// directors' connections. While it is False, a takeover by this director may reset open
	// connections. Only with the reason Synced does the director also know the idle ones.
	ConditionConnectionsSynced = "ConnectionsSynced"
)

// Reasons for a VirtualServer condition that is True.
const (
	// ReasonAccepted means that the spec is valid and permitted.
	ReasonAccepted = "Accepted"

	// ReasonProgrammed means that every VIP is programmed. On a VirtualServer, it also means that
	// every VIP is announced.
	ReasonProgrammed = "Programmed"

	// ReasonReady means that the object is fully operational. See ConditionReady.
	ReasonReady = "Ready"

	// ReasonChecksOverruled means that all real servers of a port fail their health checks, but
	// stay in service because of whenAllFail.
	ReasonChecksOverruled = "ChecksOverruled"

	// ReasonTunnelBroken means that neither clients nor probes get a reply through the tunnel to a node
	// behind a router. The condition is False if a port has no real server elsewhere.
	ReasonTunnelBroken = "TunnelBroken"
)

// Reasons for a VirtualServer condition that is Unknown.
const (
	// ReasonPending means that this generation is not programmed yet, or that the first health
	// checks have not finished.
	ReasonPending = "Pending"

	// ReasonNoDirector means that no director is active for a VIP.
	ReasonNoDirector = "NoDirector"
)

// Reasons for rejecting a VirtualServer (Accepted=False). ReasonAddressClaimed and
// ReasonGuardDisabled are also used for this.
const (
	// ReasonInvalid means that the spec has an error that the API server does not detect.
	ReasonInvalid = "Invalid"

	// ReasonNoDirectorPool means that the DirectorPool does not exist.
	ReasonNoDirectorPool = "NoDirectorPool"

	// ReasonAddressNotAllowed means that the DirectorPool does not grant the VIP to the namespace.
	ReasonAddressNotAllowed = "AddressNotAllowed"

	// ReasonAddressReserved means that the VIP belongs to a node, a gateway or the API server. No
	// DirectorPool can allow such an address.
	ReasonAddressReserved = "AddressReserved"

	// ReasonAddressInUse means that the VIP belongs to another namespace.
	ReasonAddressInUse = "AddressInUse"

	// ReasonConflict means that an older VirtualServer or a Service uses the same VIP, port and
	// protocol.
	ReasonConflict = "Conflict"

	// ReasonTooLarge means that the product of addresses, ports, real servers and health checks
	// exceeds the limit. Directors reject the VirtualServer if its realServers alone exceed the
	// limit. Otherwise they exclude the excess pods and endpoints.
	ReasonTooLarge = "TooLarge"

	// ReasonRealServerNotAllowed means that the DirectorPool does not grant the real server to the
	// namespace.
	ReasonRealServerNotAllowed = "RealServerNotAllowed"

	// ReasonRealServerIsDirector means that the real server is a director, and that packets could
	// loop because the guard is disabled, the method is NAT or TUN,
	// or the address is not on the announcement interface.
	ReasonRealServerIsDirector = "RealServerIsDirector"
)

// Reasons why a VirtualServer is not programmed (Programmed=False).
const (
	// ReasonNotAccepted means that the Accepted condition is False.
	ReasonNotAccepted = "NotAccepted"

	// ReasonSchedulerUnavailable means that the kernel could not load the scheduler's module,
	// ip_vs_NAME.
	ReasonSchedulerUnavailable = "SchedulerUnavailable"

	// ReasonModuleMissing means that the kernel lacks a required module. The Director's
	// status.missingModules names it.
	ReasonModuleMissing = "ModuleMissing"

	// ReasonSourceRangesNotEnforced means that the director cannot enforce sourceRanges, and
	// therefore blocks all clients of the VirtualServer.
	ReasonSourceRangesNotEnforced = "SourceRangesNotEnforced"

	// ReasonIPVSUnavailable means that the kernel could not load the module ip_vs.
	ReasonIPVSUnavailable = "IPVSUnavailable"

	// ReasonKubeProxyIPVS means that kube-proxy runs in ipvs mode on the node, and would delete the
	// director's IPVS services.
	//
	// Deprecated: Only directors of earlier versions report this reason.
	ReasonKubeProxyIPVS = "KubeProxyIPVS"

	// ReasonGuardDisabled means that the DirectorPool disables the guard, although sourceRanges, NAT,
	// port ranges, persistence across ports or kube-proxy's ipvs mode requires it.
	ReasonGuardDisabled = "GuardDisabled"

	// ReasonKernelError means that a kernel operation failed.
	ReasonKernelError = "KernelError"
)

// Reasons why a VirtualServer is not ready (Ready=False).
const (
	// ReasonNotProgrammed means that the Programmed condition is not True.
	ReasonNotProgrammed = "NotProgrammed"

	// ReasonDroppedBeforeIPVS means that a firewall on the active director's node drops client
	// packets before they reach IPVS.
	ReasonDroppedBeforeIPVS = "DroppedBeforeIPVS"

	// ReasonNoRealServers means that there are no real servers, or that all of them are drained,
	// disabled or have weight 0.
	ReasonNoRealServers = "NoRealServers"

	// ReasonAllRealServersDown means that every real server fails a health check, is an unready
	// pod, or is excluded.
	ReasonAllRealServersDown = "AllRealServersDown"

	// ReasonQuorumLost means that the total weight of the healthy real servers is below the quorum.
	ReasonQuorumLost = "QuorumLost"
)

// Reasons why a real server of an accepted VirtualServer is excluded. They prefix the reason in
// status.realServers. If one applies to all real servers, it is also the reason for Ready=False.
const (
	// ReasonNotPrepared means that the agent has not prepared the pod yet, or that its node has no
	// agent. It is also used on a RealServerNode and in a pod's readiness gate.
	ReasonNotPrepared = "NotPrepared"

	// ReasonOwnNetworkStack means that the pod's runtime, such as Kata Containers or gVisor, has a
	// separate network stack to which the agent cannot add a VIP.
	ReasonOwnNetworkStack = "OwnNetworkStack"

	// ReasonNotAdjacent means that the real server is not on the director's L2 network, and cannot
	// be reached through its node either.
	ReasonNotAdjacent = "NotAdjacent"

	// ReasonServicePortMismatch means that the endpoint has no matching port, or listens on a
	// different port, which direct routing cannot translate.
	ReasonServicePortMismatch = "ServicePortMismatch"

	// ReasonPodNotUsable means that the pod's annotations or address are invalid.
	ReasonPodNotUsable = "PodNotUsable"
)

// Additional reasons for the Ready condition of a RealServerNode.
const (
	// ReasonCRIUnavailable means that the agent cannot get the pods' network namespaces from the
	// container runtime.
	ReasonCRIUnavailable = "CRIUnavailable"
)

// The pod readiness gate and its reasons. The agent sets the condition only on pods that declare
// it. Once True, it stays True when a VIP is added.
const (
	// PodConditionRealServerReady is the condition type of the readiness gate.
	PodConditionRealServerReady = "lvs-operator.io/real-server-ready"

	// ReasonPrepared means that the pod has all required VIPs.
	ReasonPrepared = "Prepared"

	// ReasonNotSelected means that no VirtualServer selects the pod.
	ReasonNotSelected = "NotSelected"

	// ReasonNotNeeded means that the VirtualServers that select the pod need no VIP on it, or are
	// rejected.
	ReasonNotNeeded = "NotNeeded"
)

// Additional reasons for the conditions of a Director or a RealServerNode.
const (
	// ReasonStarting means that the director has not finished its initial sync.
	ReasonStarting = "Starting"

	// ReasonLeft means that the node has left the DirectorPool, and that the Director will be
	// deleted.
	ReasonLeft = "Left"

	// ReasonUnreachable means that the API server does not respond.
	ReasonUnreachable = "Unreachable"

	// ReasonReachable means that the API server responds.
	ReasonReachable = "Reachable"

	// ReasonAddressClaimed means that another host on the network answers for a VIP. If it did so
	// before the VIP was first announced, the VirtualServer is rejected.
	ReasonAddressClaimed = "AddressClaimed"

	// ReasonKernelAnswersElsewhere means that another director died while it had no standby, and
	// that its kernel still answers for a VIP. Both nodes forward until that director restarts or
	// its node goes down.
	ReasonKernelAnswersElsewhere = "KernelAnswersElsewhere"

	// ReasonNoConflict means that no other host answers for a VIP.
	ReasonNoConflict = "NoConflict"

	// ReasonConnectionsTracked means that connection tracking on the node has no known problem.
	ReasonConnectionsTracked = "ConnectionsTracked"

	// ReasonFlowCacheAttached means that the flow cache is attached to all interfaces that need it.
	ReasonFlowCacheAttached = "FlowCacheAttached"

	// ReasonFlowCacheFailed means that the flow cache could not be loaded or attached. Traffic takes the
	// default path.
	ReasonFlowCacheFailed = "FlowCacheFailed"

	// ReasonOtherDataPlane means that another program uses tc, tcx or XDP on an interface. Traffic there
	// takes the default path, because the flow cache could bypass that program.
	ReasonOtherDataPlane = "OtherDataPlane"

	// ReasonAnswersLost means that the node forwards connections to its pods, but no reply has left
	// it from a VIP for at least 30 seconds. Either the network plugin bypasses connection
	// tracking, or a policy or firewall drops the replies.
	ReasonAnswersLost = "AnswersLost"

	// ReasonTrackingTableFull means that the node's conntrack table is at least 80% full. The
	// kernel drops new connections when it is full.
	ReasonTrackingTableFull = "TrackingTableFull"

	// ReasonAnnouncementsSeen means that no announcements from other directors are missing.
	ReasonAnnouncementsSeen = "AnnouncementsSeen"

	// ReasonAnnouncementNotSeen means that three consecutive announcements from another director
	// did not arrive, which takes three minutes by default.
	ReasonAnnouncementNotSeen = "AnnouncementNotSeen"

	// ReasonNotCandidate means that the director's Candidate condition is not True.
	ReasonNotCandidate = "NotCandidate"

	// ReasonNoHeartbeats means that an active director's gossip does not arrive.
	ReasonNoHeartbeats = "NoHeartbeats"

	// ReasonNoReferenceHost means that no third host on the network answers, so a standby cannot tell
	// a dead director from its own isolation.
	ReasonNoReferenceHost = "NoReferenceHost"

	// ReasonOnlyARP means that an active director has answered neither ICMP nor TCP. Behind a switch
	// that suppresses ARP, its node would seem alive after its death.
	ReasonOnlyARP = "OnlyARP"

	// ReasonAlive means that the director's node and pod are ready, or that it holds the Lease.
	ReasonAlive = "Alive"

	// ReasonNodeNotReady means that the director's node is not ready or was deleted.
	ReasonNodeNotReady = "NodeNotReady"

	// ReasonPodNotReady means that the node has no ready director pod.
	ReasonPodNotReady = "PodNotReady"

	// ReasonSuperseded means that another director has taken over, but this director still reports
	// itself as active. It is either dead or cannot reach the API server.
	ReasonSuperseded = "Superseded"

	// ReasonSilent means that gossip lost the director within the last minute, and that it holds no
	// Lease. After that minute, node and pod readiness determine the condition again.
	ReasonSilent = "Silent"

	// ReasonAlone means that the pool has no standby, so the kernel answers for the VIPs.
	ReasonAlone = "Alone"

	// ReasonNodeAddressDetection means that the kernel does not answer for the VIPs: its rules are
	// unavailable, and Talos or Cilium would take copies of the VIPs for addresses of the node.
	ReasonNodeAddressDetection = "NodeAddressDetection"

	// ReasonPeerPresent means that another director could take over, so the kernel must not answer
	// for the VIPs.
	ReasonPeerPresent = "PeerPresent"

	// ReasonStandby means that the director does not announce any VIPs.
	ReasonStandby = "Standby"

	// ReasonIPVSAvailable means that the kernel has IPVS.
	ReasonIPVSAvailable = "IPVSAvailable"

	// ReasonCandidate means that the director may become active.
	ReasonCandidate = "Candidate"

	// ReasonLinkDown means that the announcement interface is down or has no carrier.
	ReasonLinkDown = "LinkDown"

	// ReasonPeerKernelAnswers means that another director's kernel still answers for the VIPs. It
	// stops when that director sees that this one is ready.
	ReasonPeerKernelAnswers = "PeerKernelAnswers"

	// ReasonUnknownToPeer means that another director does not know this director's MAC address
	// yet, so packets could loop if that director is a real server. Peers learn the address from
	// the Director object or by gossip.
	ReasonUnknownToPeer = "UnknownToPeer"

	// ReasonSynced means that this director has all connections, so another one can reboot. They were transferred,
	// there were none to transfer, or connection sync has run without interruption for spec.ipvs.tcpTimeout.
	ReasonSynced = "Synced"

	// ReasonWarmedUp means that the director has received connection sync messages for at least
	// spec.election.preemption.delay, but may lack idle connections. Their transfer is still running, this
	// director became active before it, or the active director has a version without it.
	ReasonWarmedUp = "WarmedUp"

	// ReasonTransferIncomplete is like ReasonWarmedUp, but the transfer has failed.
	ReasonTransferIncomplete = "TransferIncomplete"

	// ReasonCold means that connection sync has started recently, and the director does not know all
	// open connections yet.
	ReasonCold = "Cold"

	// ReasonSyncDisabled means that the DirectorPool disables connection sync.
	ReasonSyncDisabled = "SyncDisabled"

	// ReasonSyncDaemonTaken means that another program, such as keepalived, runs the IPVS sync
	// daemon with different settings. The director does not stop it.
	ReasonSyncDaemonTaken = "SyncDaemonTaken"

	// ReasonSyncFailed means that the kernel cannot run connection sync.
	ReasonSyncFailed = "SyncFailed"

	// ReasonTooFewSyncPorts means that another director sends connections to ports on which this one
	// does not listen, because their values of the sysctl net.ipv4.vs.sync_ports differ.
	ReasonTooFewSyncPorts = "TooFewSyncPorts"

	// ReasonPeerNotSyncing means that a director that forwards traffic does not send its connections
	// to this one. Its connection sync has failed, or uses the other address family.
	ReasonPeerNotSyncing = "PeerNotSyncing"

	// ReasonWaitingForVerdicts means that the first health checks have not finished.
	ReasonWaitingForVerdicts = "WaitingForVerdicts"
)
