# Examples. Run kubectl kustomize to print all of them.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
- directorpool.yaml
- classic.yaml
- ports.yaml
- udp.yaml
- ipv6.yaml
- persistence.yaml
- pods.yaml
- service.yaml
- script-check.yaml
- floating.yaml
