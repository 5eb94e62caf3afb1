apiVersion: v1
kind: ConfigMap
metadata: {name: kubevip, namespace: kube-system}
data:
  range-global: 192.0.2.200-192.0.2.220
  cidr-shop: 192.0.2.130/29,2001:DB8::/120
  skip-end-ips-in-cidr: "true"
---
apiVersion: v1
kind: Service
metadata: {name: dns, namespace: infra}
spec:
  type: LoadBalancer
  loadBalancerIP: 192.0.2.53
