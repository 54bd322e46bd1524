{{- include "ananta.prepare" . -}}
{{- if .Values.outsideSite }}
{{- range $name := list "pool" "defaultPool" "serverSelector" }}
{{- if get $.Values $name }}{{ fail (printf "%s has no effect with outsideSite=true: configure the site itself" $name) }}{{ end }}
{{- end }}
{{- if .Values.bgp.peers }}{{ fail "bgp has no effect with outsideSite=true: configure the site's muxes" }}{{ end }}
{{- range $name, $pool := .Values.pools }}
{{- if $pool.addresses }}{{ fail (printf "pools.%s.addresses has no effect with outsideSite=true: use anantactl pool create" $name) }}{{ end }}
{{- end }}
{{- else }}
{{- if not .Values.agent.enabled }}{{ fail "agent.enabled=false needs outsideSite=true" }}{{ end }}
{{- $pools := dict }}
{{- range $name, $pool := .Values.pools }}
{{- $addresses := $pool.addresses | default (ternary $.Values.pool "" (eq $name "default")) }}
{{- $_ := set $pools $name (required (printf "pools.%s.addresses is missing" $name) (join "," $addresses) | include "ananta.addresses" | fromJsonArray) }}
{{- end }}
{{- if .Values.pool }}
{{- if dig "default" "addresses" "" .Values.pools }}{{ fail "give either pool or pools.default.addresses" }}{{ end }}
{{- $_ := set $pools "default" (include "ananta.addresses" .Values.pool | fromJsonArray) }}
{{- end }}
{{- if not $pools }}{{ fail "Services need addresses: add --set pool=192.0.2.240/28 with unused ones of the nodes' subnet, or --set outsideSite=true" }}{{ end }}
{{- with .Values.defaultPool }}{{ if not (hasKey $pools .) }}{{ fail (printf "defaultPool: there is no pool %s" .) }}{{ end }}{{ end }}
{{- range $name, $entries := .Values.advertisements }}{{ include "ananta.checkAggregates" (list $name (get $pools $name) $entries) }}{{ end }}
{{- $labels := .Values.serverSelector | default dict }}
{{- $apply := dict "pools" $pools "announce" (empty .Values.bgp.peers | ternary "segment" "bgp") }}
{{- $site := dict "apply" $apply "pool" (include "ananta.defaultPool" .) "servers" $labels "lost_after_s" (int .Values.lostAfterSeconds) }}
{{- with .Values.advertisements }}{{ $_ := set $site "advertisements" . }}{{ end }}
{{- $peered := list }}
{{- range .Values.bgp.peers }}{{ with .nodeSelectors }}{{ $peered = append $peered (dict "by" "bgp" "node_selectors" .) }}{{ end }}{{ end }}
{{- with $peered }}{{ $_ := set $site "peers" (uniq .) }}{{ end }}
{{- if .Values.followNodes }}{{ $_ := set $site "follow_nodes" true }}{{ end }}
{{- if or .Values.mux.config.bgp .Values.mux.config.routes }}{{ $_ := set $site "own_routing" true }}{{ end }}
{{- with .Values.consolePort }}{{ $_ := set $site "console_port" (int . | toString) }}{{ end }}
{{- with include "ananta.nodeLabels" . }}{{ $_ := set $site "nodes" . }}{{ end }}
{{- if not (include "ananta.isOn" .Values.console) }}{{ $_ := set $site "console" false }}{{ end }}
# The pods read this every few seconds, so a change restarts none of them.
apiVersion: v1
kind: ConfigMap
metadata:
  name: ananta-site
  namespace: {{ include "ananta.namespace" . }}
data:
  site.json: {{ toJson $site | quote }}
  pool: {{ quote $site.pool }}
  {{- if .Values.failsOver }}
  {{- $lease := .Values.controller.config.lease }}
  failover.json: {{ dict "controller_lease" ((ternary $lease dict (kindIs "map" $lease)).name | default "ananta-kubernetes") | toJson | quote }}
  {{- end }}
{{- range list "ananta-site" "ananta-join" }}
---
# The pods fill it in. It exists beforehand, so that they need no right to create Secrets.
apiVersion: v1
kind: Secret
metadata:
  name: {{ . }}
  namespace: {{ include "ananta.namespace" $ }}
type: Opaque
{{- end }}
---
{{ include "ananta.account" (dict "root" . "name" "ananta-manager") }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: ananta-manager
rules:
  - apiGroups: [""]
    resources: [nodes]
    verbs: [get, list]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: ananta-manager
  namespace: {{ include "ananta.namespace" . }}
rules:
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: [ananta-site]
    verbs: [get]
  - apiGroups: [""]
    resources: [secrets]
    resourceNames: [ananta-site, ananta-join, ananta-identity]
    verbs: [get, patch]
{{- end }}
