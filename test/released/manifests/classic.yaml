# The classic LVS set-up, two web servers behind one address, with what each
# line was called in keepalived.conf. What has no line here is the business of
# the DirectorPool and of the operator (vrrp_instance, global_defs), or is a
# default (persistence_timeout 0 is: no persistence).
apiVersion: lvs-operator.io/v1alpha1
kind: VirtualServer
metadata:
  name: web
spec:
  addresses: [192.168.11.200]       # virtual_ipaddress, and virtual_server 192.168.11.200 80
  ports:
  - name: http
    port: 80
    protocol: TCP                   # protocol TCP
  scheduler: wrr                    # lb_algo wrr
  forwardingMethod: DR              # lb_kind DR
  realServers:
  - address: 192.168.11.135         # real_server 192.168.11.135 80
    weight: 1                       #   weight 1
  - address: 192.168.11.138         # real_server 192.168.11.138 80
    weight: 2                       #   weight 2
  healthChecks:
  - type: TCP                       # TCP_CHECK
    interval: 6s                    # delay_loop 6
    timeout: 10s                    #   connect_timeout 10
    failureThreshold: 2             #   retry 1, plus 1: TCP_CHECK ignores nb_get_retry, which is for HTTP_GET
    retryInterval: 3s               #   delay_before_retry 3
    successThreshold: 1             # no keyword: in keepalived it is always one
# A server that has not passed the check yet gets no connections, as with alpha
# in keepalived.conf; "initialState: Up" is what keepalived does without it.
