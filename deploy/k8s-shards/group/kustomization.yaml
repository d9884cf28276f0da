# One shard: the cluster of deploy/k8s, with etcd. Each folder of ../shards gives a copy of it a name.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [../../k8s]
patches:
  - path: statefulset.yaml
