# `kubectl apply -k deploy/k8s` deploys the cluster. docs/deploy/kubernetes.md describes the steps that are needed before.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - statefulset.yaml
  - services.yaml
  - disruption-budget.yaml
  - network-policy.yaml
# The name of the ConfigMap contains a hash of config.yaml. So rollout.sh replaces the pods, one by one, after a changed
# file is applied.
configMapGenerator:
  - name: varve-config
    files:
      - config.yaml
# Replace newName with the image in your registry, and newTag with the version to run.
images:
  - name: varve
    newName: varve
    newTag: latest
