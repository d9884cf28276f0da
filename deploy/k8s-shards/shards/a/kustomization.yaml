apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [../../group]
nameSuffix: -a
labels:
  - pairs: { varve/shard: a }
    includeSelectors: true
