apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [../../group]
nameSuffix: -b
labels:
  - pairs: { varve/shard: b }
    includeSelectors: true
