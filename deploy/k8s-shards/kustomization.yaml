# `kubectl apply -k deploy/k8s-shards` deploys three shards and etcd. docs/deploy/kubernetes.md describes the steps before.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - shards/a
  - shards/b
  - shards/c
  - network.yaml
  - etcd.yaml
  - init.yaml
# Replace newName with the image in your registry, and newTag with the version to run. Leave those of ../k8s as they are.
images:
  - name: varve
    newName: varve
    newTag: latest
  - name: etcd
    newName: gcr.io/etcd-development/etcd
    newTag: v3.5.30
