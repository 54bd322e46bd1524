{{/*
Gives a line for each fact of the cluster that will stop the pods, or keep traffic from them. Only the notes use it, so the
rendered objects do not depend on the cluster. Under `helm template`, each lookup finds nothing.
*/}}
{{- define "ananta.preflight" -}}
{{- with (lookup "v1" "Node" "" "").items }}
  {{- $nodes := list }}
  {{- range . }}{{ if include "ananta.getsPods" (list $ .) }}{{ $nodes = append $nodes . }}{{ end }}{{ end }}
  {{- if $nodes }}
    {{- include "ananta.checkMachines" (list $ $nodes) }}
    {{- include "ananta.checkTaints" (list $ $nodes) }}
    {{- include "ananta.checkSelections" (list $ $nodes) }}
    {{- include "ananta.checkPeers" (list $ $nodes) }}
  {{- else }}
- No Linux node has the labels {{ include "ananta.nodeLabels" $ }}, so no pod starts. Change nodeSelector or architecture.
  {{- end }}
  {{- if $.Values.defaultClass }}{{ include "ananta.checkRivals" (list $ .) }}{{ end }}
{{- end }}
{{- if lookup "v1" "Namespace" "" "kube-system" }}{{ include "ananta.checkSecrets" . }}{{ end }}
{{- /* An account that has upgraded the chart before may lack the right to list these. */}}
{{- if and .Release.IsInstall (lookup "v1" "Namespace" "" (include "ananta.namespace" .)) }}{{ include "ananta.checkPolicies" . }}{{ end }}
{{- end }}

{{/* Takes names, and gives the first few. */}}
{{- define "ananta.someNames" -}}
{{ chunk 3 . | first | join ", " }}{{ if gt (len .) 3 }} and {{ sub (len .) 3 }} more{{ end }}
{{- end }}

{{/* Takes a list: label selectors, and a Node. Gives a text if any of them matches. */}}
{{- define "ananta.selects" -}}
{{- $labels := (last .).metadata.labels | default dict }}
{{- range first . }}
  {{- $results := list }}
  {{- range $key, $value := .matchLabels }}{{ $results = append $results (and (hasKey $labels $key) (eq (get $labels $key) $value)) }}{{ end }}
  {{- range .matchExpressions }}
    {{- $isFound := hasKey $labels .key }}
    {{- if .values }}{{ $isFound = and $isFound (has (get $labels .key) .values) }}{{ end }}
    {{- $results = append $results (ne $isFound (contains "Not" .operator)) }}
  {{- end }}
  {{- if not (has false $results) }}true{{ end }}
{{- end }}
{{- end }}

{{/* Takes a list: the context, and a Node. */}}
{{- define "ananta.getsPods" -}}
{{- include "ananta.selects" (list (list (dict "matchLabels" (include "ananta.pod" (first .) | fromYaml).nodeSelector)) (last .)) }}
{{- end }}

{{/* Takes a list: tolerations, and a Node. Gives a text if a taint keeps such a pod off it. Kubernetes' own taints pass with time. */}}
{{- define "ananta.repels" -}}
{{- range $taint := dig "spec" "taints" list (last .) }}
  {{- $passes := or (eq $taint.effect "PreferNoSchedule") (hasPrefix "node.kubernetes.io/" $taint.key) }}
  {{- range first $ | compact }}
    {{- $hasValue := or (eq (toString .operator) "Exists") (eq (.value | default "" | toString) ($taint.value | default "")) }}
    {{- if and $hasValue (has (.key | default "") (list "" $taint.key)) (has (.effect | default "") (list "" $taint.effect)) }}{{ $passes = true }}{{ end }}
  {{- end }}
  {{- if not $passes }}true{{ end }}
{{- end }}
{{- end }}

{{/* This and the next three take a list: the context, and the Nodes that get pods. */}}
{{- define "ananta.checkMachines" -}}
{{- $values := (first .).Values }}
{{- $image := (include "ananta.image" (first .) | fromYaml).image | toString }}
{{- $old := list }}{{ $locking := list }}{{ $imageless := list }}{{ $excluded := list }}{{ $architectures := dict }}
{{- range $node := last . }}
  {{- $name := $node.metadata.name }}
  {{- if regexMatch `^([1-4]\.|5\.[0-9]\.)` (dig "status" "nodeInfo" "kernelVersion" "" $node) }}{{ $old = append $old $name }}{{ end }}
  {{- if hasPrefix "5.10." (dig "status" "nodeInfo" "kernelVersion" "" $node) }}{{ $locking = append $locking $name }}{{ end }}
  {{- /* A kubelet reports only its 50 largest images. */}}
  {{- $images := dig "status" "images" list $node }}
  {{- if and (lt (len $images) 50) (not (contains (quote $image) (toJson $images))) }}{{ $imageless = append $imageless $name }}{{ end }}
  {{- if ne (dig "node.kubernetes.io/exclude-from-external-load-balancers" "false" $node.metadata.labels) "false" }}{{ $excluded = append $excluded $name }}{{ end }}
  {{- with get $node.metadata.labels "kubernetes.io/arch" }}{{ $_ := set $architectures . true }}{{ end }}
{{- end }}
{{- if and $old $values.agent.enabled }}
- The kernel of {{ include "ananta.someNames" $old }} is older than Linux 5.10, whose BPF features the pods need. Upgrade it, or set nodeSelector.
{{- end }}
{{- if and $locking $values.agent.enabled (not $values.privileged) }}
- Linux 5.10 on {{ include "ananta.someNames" $locking }} counts BPF maps as locked memory. Set privileged=true, or give the container runtime LimitMEMLOCK=infinity.
{{- end }}
{{- if hasPrefix "localhost/" $image }}
  {{- if eq (toString $values.imagePullPolicy) "Always" }}
- No registry has the image {{ $image }}, so imagePullPolicy=Always stops every pod.
  {{- else if $imageless }}
- No registry has the image {{ $image }}, and Kubernetes has not seen it on {{ include "ananta.someNames" $imageless }} yet. Import it there, or set image.
  {{- end }}
{{- end }}
{{- if omit $architectures "amd64" "arm64" }}
- There is no image for the architecture {{ omit $architectures "amd64" "arm64" | keys | sortAlpha | join ", " }}. Keep the pods off those nodes with architecture or nodeSelector.
{{- else if gt (len $architectures) 1 }}
- The nodes have two architectures. Build the image with --arch amd64,arm64, or set architecture.
{{- end }}
{{- if eq (len $excluded) (len (last .)) }}
- All nodes have the label node.kubernetes.io/exclude-from-external-load-balancers. Remove it from those that shall get traffic.
{{- end }}
{{- end }}

{{- define "ananta.checkTaints" -}}
{{- $given := (first .).Values.tolerations | default list }}
{{- $ofController := append $given (dict "key" "node-role.kubernetes.io/control-plane" "operator" "Exists" "effect" "NoSchedule") }}
{{- $closed := list }}{{ $hasRoom := false }}
{{- range last . }}
  {{- if and $given (include "ananta.repels" (list $given .)) }}{{ $closed = append $closed .metadata.name }}{{ end }}
  {{- if not (or (dig "spec" "unschedulable" false .) (include "ananta.repels" (list $ofController .))) }}{{ $hasRoom = true }}{{ end }}
{{- end }}
{{- with $closed }}
- Taints keep the DaemonSets off {{ include "ananta.someNames" . }}. If that is not intended, add them to tolerations.
{{- end }}
{{- if not $hasRoom }}
- The controller cannot start, because each node is cordoned or tainted. Uncordon one, or add its taints to tolerations.
{{- end }}
{{- end }}

{{- define "ananta.checkSelections" -}}
{{- $values := (first .).Values }}
{{- $servers := dict }}
{{- range last . }}
  {{- if include "ananta.selects" (list (list (dict "matchLabels" $values.serverSelector)) .) }}{{ $_ := set $servers .metadata.name true }}{{ end }}
{{- end }}
{{- if not $servers }}
- serverSelector matches no node, so no node gets a manager or a mux.
{{- end }}
{{- range $path, $selectors := $values.selections }}
  {{- $names := list }}{{ $others := list }}
  {{- range last $ }}{{ if include "ananta.selects" (list $selectors .) }}{{ $names = append $names .metadata.name }}{{ end }}{{ end }}
  {{- range $names }}{{ if not (hasKey $servers .) }}{{ $others = append $others . }}{{ end }}{{ end }}
  {{- if not $names }}
- {{ $path }} matches no node, so nothing is announced that way.
  {{- else if $others }}
- {{ $path }} matches {{ include "ananta.someNames" $others }}, where serverSelector allows no mux.
  {{- end }}
{{- end }}
{{- end }}

{{- define "ananta.checkPeers" -}}
{{- $refusing := list }}
{{- range $node := last . }}
  {{- $addresses := list }}
  {{- range (first $).Values.bgp.peers }}
    {{- if include "ananta.selects" (list (.nodeSelectors | default (list dict)) $node) }}{{ $addresses = append $addresses .address }}{{ end }}
  {{- end }}
  {{- if gt (len $addresses) (uniq $addresses | len | min 16) }}{{ $refusing = append $refusing $node.metadata.name }}{{ end }}
{{- end }}
{{- with $refusing }}
- bgp.peers gives {{ include "ananta.someNames" . }} an address twice, or more than 16 peers, so no mux starts there.
{{- end }}
{{- end }}

{{/* Takes a list: the context, and all Nodes. The servers of k3s and RKE2 publish their options in an annotation. */}}
{{- define "ananta.checkRivals" -}}
{{- $advice := "" }}
{{- range last . }}
  {{- $k3s := dig "metadata" "annotations" "k3s.io/node-args" "" . }}
  {{- $rke2 := dig "metadata" "annotations" "rke2.io/node-args" "" . }}
  {{- if and (hasPrefix `["server"` $k3s) (not (regexMatch `[",= ]servicelb[",]` $k3s)) }}{{ $advice = "with --disable=servicelb" }}{{ end }}
  {{- if contains "--enable-servicelb" (replace `--enable-servicelb","false` "" $rke2) }}{{ $advice = "without --enable-servicelb" }}{{ end }}
{{- end }}
{{- with $advice }}
- ServiceLB also serves the Services without a class, and overwrites their addresses. Start all servers {{ . }}.
{{- end }}
{{- if (first .).Capabilities.APIVersions.Has "metallb.io/v1beta1" }}
- The cluster has MetalLB's resources. If MetalLB still serves the Services without a class, stop it, or set defaultClass=false.
{{- end }}
{{- end }}

{{- define "ananta.checkSecrets" -}}
{{- $namespace := include "ananta.namespace" . }}
{{- range .Values.imagePullSecrets }}
  {{- if and (regexMatch `^[a-z0-9][a-z0-9.-]*$` (toString .name)) (not (lookup "v1" "Secret" $namespace (toString .name))) }}
- The namespace {{ $namespace }} lacks the Secret {{ .name }} of imagePullSecrets.
  {{- end }}
{{- end }}
{{- $password := .Values.bgp.passwordSecret }}
{{- if and $password (not .Values.outsideSite) (not (dig "data" "password" "" (lookup "v1" "Secret" $namespace $password))) }}
- The muxes wait for the Secret {{ $password }} with the key "password" in the namespace {{ $namespace }}.
{{- end }}
{{- end }}

{{- define "ananta.checkPolicies" -}}
{{- $namespace := include "ananta.namespace" . }}
{{- range (lookup "v1" "ResourceQuota" $namespace "").items }}
  {{- $hard := dig "spec" "hard" dict . }}
  {{- if pick $hard "limits.cpu" "limits.memory" }}
- The ResourceQuota {{ .metadata.name }} refuses containers without limits, and most of Ananta's have none. Use a namespace without it.
  {{- else if pick $hard "pods" "count/pods" "cpu" "memory" "requests.cpu" "requests.memory" }}
- The ResourceQuota {{ .metadata.name }} must leave room for four pods a node with the priority class system-node-critical, and for the controller's with system-cluster-critical.
  {{- end }}
{{- end }}
{{- range (lookup "v1" "LimitRange" $namespace "").items }}
- The LimitRange {{ .metadata.name }} may refuse the pods, or give them limits. A throttled mux or agent drops packets.
{{- end }}
{{- range (lookup "networking.k8s.io/v1" "NetworkPolicy" $namespace "").items }}
  {{- if has "Egress" .spec.policyTypes }}
- The NetworkPolicy {{ .metadata.name }} must let the controller reach the API server, and TCP 7400 of the managers.
  {{- end }}
{{- end }}
{{- end }}
