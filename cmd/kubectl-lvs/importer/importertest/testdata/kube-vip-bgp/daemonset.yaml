apiVersion: apps/v1
kind: DaemonSet
metadata: {name: kube-vip-ds, namespace: kube-system}
spec:
  template:
    spec:
      nodeSelector: {example.com/edge: "true"}
      containers:
      - name: kube-vip
        image: registry.example/kube-vip:v1
        args: [manager, --services, --localAS, "64513"]
        env:
        - {name: bgp_enable, value: "true"}
        - {name: lb_class_only, value: "true"}
        - {name: vip_interface, value: lo}
        - name: bgp_hold_time
          value: 30
        - name: bgp_peers
          value: 192.0.2.1:64512:s3cret:false,198.51.100.1:4200000000::true:1179::true;100;200;5
        - name: bgp_peeraddress
          value: 192.0.2.2
---
apiVersion: v1
kind: ConfigMap
metadata: {name: kubevip, namespace: kube-system}
data:
  cidr-global: 203.0.113.0/27
