apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [../../group]
nameSuffix: -c
labels:
  - pairs: { varve/shard: c }
    includeSelectors: true
