{{/* The pods are privileged and their Secrets hold keys, so they stay out of the namespace "default". */}}
{{- define "ananta.namespace" -}}
{{ eq .Release.Namespace "default" | ternary "ananta-system" .Release.Namespace }}
{{- end }}

{{- define "ananta.image" -}}
image: {{ .Values.image | default (print "localhost/ananta:" .Chart.AppVersion) }}
{{- with .Values.imagePullPolicy }}
imagePullPolicy: {{ . }}
{{- end }}
terminationMessagePolicy: FallbackToLogsOnError
{{- end }}

{{/* Takes the capabilities that a container keeps, with commas between them. */}}
{{- define "ananta.capabilities" -}}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: { drop: [ALL]{{ with . }}, add: [{{ . }}]{{ end }} }
{{- end }}

{{/* For a container that works on its node. Takes a list: the context, and the capabilities. */}}
{{- define "ananta.nodeRights" -}}
{{- if (first .).Values.privileged -}}
securityContext: { privileged: true, readOnlyRootFilesystem: true }
{{- else -}}
{{ include "ananta.capabilities" (last .) }}
{{- end }}
{{- end }}

{{/* Takes the values of a part. `helm upgrade --reuse-values` omits a switch that the stored values lack. */}}
{{- define "ananta.isOn" -}}
{{ if ne (toString (. | default dict).enabled) "false" }}true{{ end }}
{{- end }}

{{/* The labels beyond kubernetes.io/os that a node needs to get pods, as in a label selector. */}}
{{- define "ananta.nodeLabels" -}}
{{- $labels := deepCopy .Values.nodeSelector }}
{{- with .Values.architecture }}{{ $_ := set $labels "kubernetes.io/arch" . }}{{ end }}
{{- $pairs := list }}
{{- range $name, $value := omit $labels "kubernetes.io/os" }}{{ $pairs = append $pairs (printf "%s=%v" $name $value) }}{{ end }}
{{- join "," $pairs }}
{{- end }}

{{/* The owner's annotations of pods, as further entries of a map in braces. */}}
{{- define "ananta.podAnnotations" -}}
{{ range $name, $value := .Values.podAnnotations }}, {{ quote $name }}: {{ quote $value }}{{ end }}
{{- end }}

{{/* The same for a pod that has no others. */}}
{{- define "ananta.onlyPodAnnotations" -}}
{{- with include "ananta.podAnnotations" . }}
      annotations: { {{- trimPrefix "," . }} }
{{- end }}
{{- end }}

{{- define "ananta.pod" -}}
nodeSelector: { kubernetes.io/os: linux
  {{- range include "ananta.nodeLabels" . | splitList "," | compact }}, {{ quote (split "=" .)._0 }}: {{ quote (split "=" .)._1 }}{{ end }} }
dnsPolicy: Default
enableServiceLinks: false
{{- with .Values.imagePullSecrets }}
imagePullSecrets: {{ toJson . }}
{{- end }}
{{- end }}

{{- define "ananta.onEveryNode" -}}
priorityClassName: system-node-critical
hostNetwork: true
tolerations: {{- .Values.tolerations | default (list (dict "operator" "Exists")) | toYaml | nindent 2 }}
securityContext:
  runAsUser: 0 # Kubernetes gives capabilities only to root
  runAsGroup: 0
  seccompProfile: { type: RuntimeDefault }
{{- end }}

{{- define "ananta.controllerConfig" -}}
{{- $config := dict "join" "/etc/ananta/join" "listen" ":7480" "namespace" (include "ananta.namespace" .) "default_class" .Values.defaultClass }}
{{- with .Values.class }}{{ $_ := set $config "class" . }}{{ end }}
{{- if not .Values.outsideSite }}{{ $_ := set $config "rebuilt" true }}{{ end }}
{{- if and .Values.nodeSelector .Values.agent.enabled }}{{ with include "ananta.nodeLabels" . }}{{ $_ := set $config "node_selector" . }}{{ end }}{{ end }}
{{- with .Values.egress.namespaces }}{{ $_ := set $config "egress_namespaces" (join "," .) }}{{ end }}
{{- if not (include "ananta.isOn" .Values.egress) }}{{ $_ := set $config "egress_namespaces" "" }}{{ end }}
{{- $parts := dict "defaults" (deepCopy (.Values.defaults | default dict)) "pool_namespaces" dict "pool_defaults" dict "pools" dict }}
{{- range $name, $pool := .Values.pools }}
  {{- $policy := dict }}
  {{- range $key, $value := pick $pool "autoAssign" "priority" "namespaceSelectors" "serviceSelectors" }}
    {{- if or $value (kindIs "bool" $value) }}{{ $_ := set $policy (snakecase $key) $value }}{{ end }}
  {{- end }}
  {{- with $policy }}{{ $_ := set $parts.pools $name . }}{{ end }}
  {{- with $pool.namespaces }}{{ $_ := set $parts.pool_namespaces $name . }}{{ end }}
  {{- with $pool.defaults }}{{ $_ := set $parts.pool_defaults $name . }}{{ end }}
{{- end }}
{{- range $key, $part := $parts }}{{ if $part }}{{ $_ := set $config $key $part }}{{ end }}{{ end }}
{{- mergeOverwrite $config .Values.controller.config | toJson }}
{{- end }}

{{/* Takes further fields of a program's configuration, for `ananta-kubernetes run`. */}}
{{- define "ananta.fields" -}}
{ name: ANANTA_FIELDS, value: {{ toJson . | quote }} }
{{- end }}

{{/*
Takes whether pods may overlap. `ananta-kubernetes run` lets only one of them run the program.
A node must get new connections again before the next one pauses. Beside an old pod, Kubernetes can miss the end of minReadySeconds, and the rollout
then stalls. So a pod that takes over delays its readiness instead.
*/}}
{{- define "ananta.rollout" -}}
{{- if not . -}}
minReadySeconds: 5
{{ end -}}
updateStrategy:
  rollingUpdate: { maxUnavailable: {{ ternary 0 1 . }}, maxSurge: {{ ternary 1 0 . }} }
{{- end }}

{{/* Takes a probe's handler. The container is not ready before that has passed once, and it is never restarted for it. */}}
{{- define "ananta.startupProbe" -}}
startupProbe:
  {{ . }}
  periodSeconds: 3
  timeoutSeconds: 5
  failureThreshold: 100000000
{{- end }}

{{/*
Takes a handler. Each run of a command costs the node about 70 ms, but a kubelet that has just started waits up to a period before the first.
One failure must not count: it may be an election, and a rollout replaces all unready pods at once.
*/}}
{{- define "ananta.probes" -}}
{{ include "ananta.startupProbe" . }}
readinessProbe:
  {{ . }}
  periodSeconds: 10
  timeoutSeconds: 5
  failureThreshold: 2
{{- end }}

{{/* Routers dial BGP's port, which BIRD leaves free. A password signs the port, so such a session cannot be redirected. */}}
{{- define "ananta.redirects" -}}
{{- $hasPlainPeer := false }}
{{- range .Values.bgp.peers }}{{ if not (or .password $.Values.bgp.passwordSecret) }}{{ $hasPlainPeer = true }}{{ end }}{{ end }}
{{- if and $hasPlainPeer (not .Values.bgp.listen_port) (not .Values.outsideSite) }}179:7409{{ end }}
{{- end }}

{{/* What a mux or an agent needs of its node. */}}
{{- define "ananta.packetMounts" -}}
- { name: dpdk, mountPath: /run/dpdk }
- { name: sysctl, mountPath: /host/proc/sys/net }
- { name: tun, mountPath: /dev/net/tun }
{{- end }}

{{- define "ananta.packetVolumes" -}}
- name: dpdk
  emptyDir: {}
# The program configures its own interfaces, and a container's /proc/sys is read-only.
- name: sysctl
  hostPath: { path: /proc/sys/net, type: Directory }
# If your runtime denies this device, the container needs "privileged: true", which the chart's value of that name sets.
- name: tun
  hostPath: { path: /dev/net/tun, type: CharDevice }
{{- end }}

{{/* A node keeps the files of `anantactl init` and `join` in one directory. */}}
{{- define "ananta.siteMounts" -}}
- { name: config, mountPath: /etc/ananta }
- { name: data, mountPath: /var/lib/ananta }
{{- end }}

{{/* Takes the directories of keys that a container needs, and covers all others with the empty volume `nothing`. */}}
{{- define "ananta.hiddenKeys" -}}
{{- $mounts := list }}
{{- range list "authority" "issuer" "operator-tls" "manager-tls" "mux-tls" "agent-tls" "gateway-tls" }}
{{- if not (has . $) }}{{ $mounts = append $mounts (printf "- { name: nothing, mountPath: /etc/ananta/%s, readOnly: true }" .) }}{{ end }}
{{- end }}
{{- join "\n" $mounts }}
{{- end }}

{{- define "ananta.siteVolumes" -}}
- name: nothing
  emptyDir: {}
- name: config
  hostPath: { path: /var/lib/ananta-site/etc, type: DirectoryOrCreate }
- name: data
  hostPath: { path: /var/lib/ananta-site/data, type: DirectoryOrCreate }
{{- end }}

{{/* Takes a text with commas or spaces, or a list, and gives a list in JSON. */}}
{{- define "ananta.addresses" -}}
{{ regexReplaceAll " *([-/]) *" (join "," .) "${1}" | replace " " "," | splitList "," | compact | toJson }}
{{- end }}

{{/* The pool of Services that name none: defaultPool, "default", or else the first one that is open to all Services. */}}
{{- define "ananta.defaultPool" -}}
{{- $open := list }}
{{- range $name, $pool := .Values.pools }}
  {{- $isLimited := or $pool.namespaces $pool.namespaceSelectors $pool.serviceSelectors }}
  {{- if and (not $isLimited) (dig "autoAssign" true $pool) }}{{ $open = append $open $name }}{{ end }}
{{- end }}
{{- if .Values.defaultPool }}{{ .Values.defaultPool }}
{{- else if or .Values.pool (hasKey .Values.pools "default") }}default
{{- else }}{{ first (concat $open (keys .Values.pools | sortAlpha) (list "default")) }}
{{- end }}
{{- end }}

{{/* The keys of `bgp` that a mux does not know, with commas between them. */}}
{{- define "ananta.unknownBgpKeys" -}}
{{- $rest := deepCopy .Values.bgp }}
{{- range keys (include "ananta.keys" . | fromYaml).bgp }}{{ $_ := unset $rest (trimSuffix "!" .) }}{{ end }}
{{- keys $rest | sortAlpha | join ", " }}
{{- end }}

{{/* Takes `root`, a `name` and perhaps `annotations`. It binds the account to the ClusterRole and the Role of that name. */}}
{{- define "ananta.account" -}}
{{- $namespace := include "ananta.namespace" .root -}}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ .name }}
  namespace: {{ $namespace }}
  {{- .annotations | default "" | nindent 2 }}
{{- range $kind := list "ClusterRole" "Role" }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $kind }}Binding
metadata:
  name: {{ $.name }}
  {{- if eq $kind "Role" }}
  namespace: {{ $namespace }}
  {{- end }}
  {{- $.annotations | default "" | nindent 2 }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: {{ $kind }}, name: {{ $.name }} }
subjects:
  - { kind: ServiceAccount, name: {{ $.name }}, namespace: {{ $namespace }} }
{{- end }}
{{- end }}

{{/* Takes the hook's place in the order of `helm uninstall`. */}}
{{- define "ananta.hook" -}}
labels: { ananta.io/uninstall: {{ lt (int .) 3 | ternary "stop" "clean" }} }
annotations: { helm.sh/hook: pre-delete, helm.sh/hook-weight: "{{ . }}", helm.sh/hook-delete-policy: "before-hook-creation,hook-succeeded" }
{{- end }}

{{/* Only Helm and Argo CD hold hooks back. Whoever applies the output of `helm template` would run them at once. */}}
{{- define "ananta.hasHooks" -}}
{{- if kindIs "bool" .Values.uninstallHooks }}{{ if .Values.uninstallHooks }}true{{ end }}
{{- else if or (lookup "v1" "Namespace" "" "kube-system") (.Capabilities.APIVersions.Has "argoproj.io/v1alpha1/Application") }}true
{{- end }}
{{- end }}
