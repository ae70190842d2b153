#!/usr/bin/env bash
# Replaces the outdated pods of Millrace's StatefulSet, one at a time, and never takes a majority away. It ends once all
# pods are up to date and ready. You may interrupt it, and run it again.
#
#   replace-pods.sh STATEFULSET [OPTION OF KUBECTL…]
set -euo pipefail
name="${1:?usage: replace-pods.sh STATEFULSET [OPTION OF KUBECTL…]}"
shift
kubectl=(kubectl "$@")

# shellcheck disable=SC2016 # These variables are the template's.
set_template='{{.metadata.namespace}} {{.metadata.generation}} {{or .status.observedGeneration 0}} {{.spec.replicas}}
    {{- ""}} {{or .status.availableReplicas 0}} {{or .status.updateRevision "none"}}
    {{- ""}} {{range $label, $value := .spec.selector.matchLabels}}{{$label}}={{$value}},{{end}}'
pods_template='{{range .items}}{{.metadata.name}} {{index .metadata.labels "controller-revision-hash"}}
    {{- ""}} {{if .metadata.deletionTimestamp}}stopping{{else}}
    {{- range .status.conditions}}{{if and (eq .type "Ready") (eq .status "True")}}ready{{end}}{{end}}{{end}}
{{end}}'

said=""
say() {
    [ "$1" = "$said" ] || echo "$1"
    said="$1"
}

# Unlike a deletion, an eviction also takes turns with a drain that begins at the same moment.
evict() {
    local answer
    answer="$(echo "{\"apiVersion\": \"policy/v1\", \"kind\": \"Eviction\", \"metadata\": {\"name\": \"$1\"}}" |
        "${kubectl[@]}" create --raw "/api/v1/namespaces/$namespace/pods/$1/eviction" -f - 2>&1)" && return
    [[ $answer = *"disruption budget"* ]] || { echo "$answer" >&2 && exit 1; }
    return 1
}

while true; do
    described="$("${kubectl[@]}" get statefulset "$name" -o "go-template=$set_template")"
    read -r namespace generation observed replicas available revision selector <<<"$described"
    pods="$("${kubectl[@]}" get pods -l "${selector%,}" -o "go-template=$pods_template")"

    ready=0 outdated_ready="" outdated_unready="" missing=""
    for ((number = 0; number < replicas; number++)); do
        pod="$name-$number"
        read -r _ own state <<<"$(grep "^$pod " <<<"$pods" || echo "$pod none stopping")"
        if [ "$state" = ready ]; then
            ready=$((ready + 1))
            [ "$own" = "$revision" ] || outdated_ready="$pod"
        else
            missing+=" $pod"
            [ "$own" = "$revision" ] || [ "$state" = stopping ] || outdated_unready="$pod"
        fi
    done

    if [ "$observed" != "$generation" ]; then
        say "waiting for Kubernetes to notice the change"
    elif [ -n "$outdated_unready" ] && ((2 * ready > replicas || replicas == 1)); then
        # Without a majority, pods that are not ready may only be electing a leader.
        say "replacing $outdated_unready, which is not ready"
        "${kubectl[@]}" delete pod "$outdated_unready" --wait=false --ignore-not-found >/dev/null
    elif [ -n "$missing" ]; then
        say "waiting for these pods to be ready:$missing"
    elif [ -z "$outdated_ready" ]; then
        say "all pods are up to date and ready"
        exit 0
    elif ((available < replicas)); then
        say "waiting for callers to return to the last pod"
    elif evict "$outdated_ready"; then
        say "replacing $outdated_ready"
    else
        say "waiting for the PodDisruptionBudget to let $outdated_ready go"
    fi
    sleep 1
done
