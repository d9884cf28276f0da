#!/usr/bin/env bash
# Replaces the outdated pods of a StatefulSet, and ends when all pods are current and ready. It can be interrupted and
# run again.
#
#   deploy/k8s/rollout.sh <StatefulSet> [flags of kubectl]
#
# It evicts the pods, so the disruption budget keeps each ready pod while another one is not ready.
set -euo pipefail

name=${1:?Name the StatefulSet, as in: deploy/k8s/rollout.sh varve}
shift
kubectl=(kubectl "$@")
reported=

report() {
  [[ $1 == "$reported" ]] || echo "$1"
  reported=$1
}

# The uid keeps a late request from evicting the successor of the pod.
evict() {
  local namespace=$1 pod=$2 uid=$3 answer
  answer=$("${kubectl[@]}" create --raw "/api/v1/namespaces/$namespace/pods/$pod/eviction" -f - 2>&1 <<END
{ "apiVersion": "policy/v1", "kind": "Eviction", "metadata": { "name": "$pod" },
  "deleteOptions": { "preconditions": { "uid": "$uid" } } }
END
  ) && return
  [[ $answer =~ TooManyRequests|Conflict|NotFound ]] && return 1
  echo "$answer" >&2
  exit 1
}

# Without its budget, all evictions would succeed at once.
"${kubectl[@]}" get poddisruptionbudget "$name" >/dev/null

setFields='{.metadata.namespace},{.spec.replicas},{.metadata.generation},{.status.observedGeneration},{.status.updateRevision}'
podFields='{.metadata.name},{.metadata.uid},{.metadata.labels.controller-revision-hash},{.metadata.deletionTimestamp}'
podFields+=',{.status.conditions[?(@.type=="Ready")].status}'

for (( ; ; )); do
  state=$("${kubectl[@]}" get statefulset "$name" -o "jsonpath=$setFields")
  IFS=, read -r namespace replicas generation observed wanted <<<"$state"
  pods=$("${kubectl[@]}" get pods -l statefulset.kubernetes.io/pod-name -o "jsonpath={range .items[*]}$podFields {end}")
  current=0
  unready=
  for fields in $pods; do
    IFS=, read -r pod uid revision deleted ready <<<"$fields"
    [[ ${pod%-*} == "$name" && $observed == "$generation" ]] || continue
    if [[ $revision != "$wanted" && -z $deleted ]] && evict "$namespace" "$pod" "$uid"; then
      report "Replacing $pod."
      continue 2
    elif [[ $ready != True || -n $deleted ]]; then
      unready+=" $pod"
    elif [[ $revision == "$wanted" ]]; then
      current=$((current + 1))
    fi
  done
  report "$current of $replicas pods are current and ready.${unready:+ Waiting for:$unready}"
  ((current != replicas)) || exit 0
  sleep 2
done
