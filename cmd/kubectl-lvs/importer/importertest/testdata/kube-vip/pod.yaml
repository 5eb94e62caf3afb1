apiVersion: v1
kind: Pod
metadata: {name: kube-vip, namespace: kube-system}
spec:
  hostNetwork: true
  containers:
  - name: vip
    image: registry.example/kube-vip:v1
    args: [manager]
    env:
    - name: address
      value: 192.0.2.100
    - name: port
      value: "7443"
    - {name: cp_enable, value: "true"}
    - {name: svc_enable, value: "true"}
    - {name: vip_arp, value: "true"}
    - {name: vip_interface, value: eth0}
    - {name: vip_ddns, value: "false"}
    - {name: vip_nodename, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
