# The classic LVS setup: two web servers behind one VIP, with the equivalent keepalived.conf
# keywords. The DirectorPool replaces vrrp_instance and global_defs. Omitting persistence is
# equivalent to persistence_timeout 0.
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
    port: 0                         #   the VIP's port
    weight: 1                       #   weight 1
  - address: 192.168.11.138         # real_server 192.168.11.138 80
    port: 0
    weight: 2                       #   weight 2
  healthChecks:
  - name: default
    type: TCP                       # TCP_CHECK
    interval: 6s                    # delay_loop 6
    timeout: 10s                    #   connect_timeout 10
    failureThreshold: 2             #   retry 1, plus 1: TCP_CHECK ignores nb_get_retry, which is for HTTP_GET
    retryInterval: 3s               #   delay_before_retry 3
    successThreshold: 1             # always 1 in keepalived
# A new server receives no connections until it passes the check, as with keepalived's alpha. Use
# "initialState: Up" for keepalived's default behavior.
