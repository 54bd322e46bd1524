{{/*
Every template that reads values begins with this. It brings .Values into the form that the programs read, and collects .Values.warnings.
The templates share .Values, so only the first call does the work.
*/}}
{{- define "ananta.prepare" -}}
{{- $values := .Values }}
{{- if not (hasKey $values "warnings") }}
  {{- $_ := set $values "warnings" list }}
  {{- $_ := set $values "failsOver" (and (not $values.outsideSite) (kindIs "invalid" $values.lostAfterSeconds)) }}
  {{- include "ananta.restoreDefaults" $values }}
  {{- include "ananta.dropRetiredKeys" $values }}
  {{- $_ := set $values "class" (regexReplaceAll " *, *" (trim $values.class) ",") }}
  {{- range $peer := $values.bgp.peers }}
    {{- if and $values.bgp.passwordSecret (not $peer.password) }}{{ $_ := unset $peer "password" }}{{ end }}
  {{- end }}
  {{- $walk := dict "values" $values "types" (include "ananta.types" . | fromYaml) "unknown" dict }}
  {{- range $key, $shape := include "ananta.keys" . | fromYaml }}
    {{- include "ananta.checkValue" (list $walk $values $key $shape $key) }}
  {{- end }}
  {{- if .Release.IsInstall }}{{ include "ananta.refuseUnknownKeys" (list . $walk.unknown) }}{{ end }}
  {{- include "ananta.prepareAnnounce" $values }}
  {{- include "ananta.checkEffects" $values }}
  {{- include "ananta.checkPods" $values }}
  {{- include "ananta.checkDefaults" . }}
  {{- if not $values.outsideSite }}{{ include "ananta.checkSite" . }}{{ end }}
{{- end }}
{{- end }}

{{/*
Takes a list: the root, and the unknown key of each path. It fails if a program would refuse to start with that key.
An image that is newer than the chart may know the key, and a release that already has one can still be upgraded.
*/}}
{{- define "ananta.refuseUnknownKeys" -}}
{{- $root := first . }}{{ $values := $root.Values }}{{ $hasSite := not $values.outsideSite }}
{{- $isRead := dict "bgp" (and $hasSite $values.bgp.peers) "mux.config" $hasSite "manager.config" $hasSite
    "agent.config" $values.agent.enabled "controller.config" true }}
{{- if or (not $values.image) (hasSuffix (print ":" $root.Chart.AppVersion) $values.image) }}
  {{- range $path, $key := last . }}
    {{- if get $isRead (regexFind `^(bgp|\w+\.config)` $path) }}
      {{- fail (printf "%s has the unknown key %s, so the pods would refuse to start" $path $key) }}
    {{- end }}
  {{- end }}
{{- end }}
{{- end }}

{{/* Helm deletes the default of a key that is null, as one is whose lines are all commented out. `--reuse-values` also omits newer defaults. */}}
{{- define "ananta.restoreDefaults" -}}
{{- $defaults := dict "pool" "" "pools" dict "bgp" dict "class" "" "lostAfterSeconds" 300 "followNodes" true "overlapPods" true "outsideSite" false "nodeSelector" dict }}
{{- $parts := dict "controller" (dict "replicas" 2) "agent" (dict "enabled" true) "manager" dict "console" dict "mux" dict "egress" dict }}
{{- range $key, $default := merge $defaults $parts }}
  {{- if kindIs "invalid" (index $ $key) }}{{ $_ := set $ $key $default }}{{ end }}
{{- end }}
{{- range $part := list .controller .manager .mux }}{{ $_ := set $part "config" ($part.config | default dict) }}{{ end }}
{{- $_ := set .egress "args" (.egress.args | default list) }}
{{- end }}

{{/* Takes the values. `helm upgrade --reuse-values` brings the keys of common/model/retired_keys.h along, even if nobody has set them. */}}
{{- define "ananta.dropRetiredKeys" -}}
{{- range $path, $parent := dict "compatibility" . "manager.config.defaults" .manager.config }}
  {{- $key := last (splitList "." $path) }}
  {{- $value := get $parent $key }}
  {{- if kindIs "map" $value }}{{ $value = compact (values $value) }}{{ end }}
  {{- if $value }}{{ include "ananta.warn" (list $ $path " is retired and has no effect, so remove it") }}{{ end }}
  {{- $_ := unset $parent $key }}
{{- end }}
{{- end }}

{{/* Takes a list: the values, and the parts of a sentence. It must quote no value that may be a secret. */}}
{{- define "ananta.warn" -}}
{{- $_ := set (first .) "warnings" (append (first .).warnings (printf "WARNING: %s." (join "" (rest .)))) }}
{{- end }}

{{/* Takes a list: the walk, a map, one of its keys, that key's shape in "ananta.keys", and its path. */}}
{{- define "ananta.checkValue" -}}
{{- $walk := index . 0 }}{{ $map := index . 1 }}{{ $key := index . 2 }}{{ $shape := index . 3 }}{{ $path := index . 4 }}
{{- $value := index $map $key }}
{{- if kindIs "string" $shape }}
  {{- include "ananta.checkScalar" . }}
{{- else if and (kindIs "map" $shape) (kindIs "map" $value) }}
  {{- include "ananta.checkMap" (list $walk $value $shape $path) }}
{{- else if and (kindIs "slice" $shape) (kindIs "slice" $value) }}
  {{- $items := list }}
  {{- range $i, $item := $value }}
    {{- $box := dict "item" $item }}
    {{- if has (toJson $item) (list "null" "{}") }}{{ include "ananta.warn" (list $walk.values $path "[" $i "] is empty") }}
    {{- else }}{{ include "ananta.checkValue" (list $walk $box "item" (first $shape) (printf "%s[%d]" $path $i)) }}
    {{- end }}
    {{- $items = append $items $box.item }}
  {{- end }}
  {{- $_ := set $map $key $items }}
{{- else if eq $key "bfd" }}{{/* It is also a switch. */}}
  {{- include "ananta.checkScalar" (list $walk $map $key "flag" $path) }}
{{- else if not (kindIs "invalid" $value) }}
  {{- include "ananta.warn" (list $walk.values $path " must be a " (kindIs "map" $shape | ternary "map" "list")) }}
{{- end }}
{{- end }}

{{/* Takes a list: the walk, a map, its shape and its path. An unknown key stays, since the image may be newer than the chart. */}}
{{- define "ananta.checkMap" -}}
{{- $walk := index . 0 }}{{ $map := index . 1 }}{{ $shapes := index . 2 }}{{ $path := index . 3 }}
{{- range $key, $value := $map }}
  {{- $required := or (get $shapes (print $key "!")) (get $shapes "*!") }}
  {{- $shape := or $required (get $shapes $key) (get $shapes "*") }}
  {{- $json := toJson $value }}
  {{- $isUnset := and (eq $json `""`) (has $shape (list "number" "flag" "text" "address")) }}
  {{- /* Without these, more would be allowed, so the program must see them and refuse. */}}
  {{- $isGuard := or (eq $key "password") (and (has $key (list "prefixes" "communities")) (eq $json "null")) (hasKey $shapes "*!") }}
  {{- if not $shape }}
    {{- include "ananta.warn" (list $walk.values $path " has the unknown key " $key) }}
    {{- $_ := set $walk.unknown $path $key }}
  {{- else if and $isGuard (has $json (list "null" "[]")) }}
    {{- include "ananta.warn" (list $walk.values $path "." $key " must not be empty") }}
  {{- else if or $isUnset (and $required (has $json (list "null" "[]"))) }}
    {{- $_ := unset $map $key }}
    {{- include "ananta.warn" (list $walk.values $path "." $key " is empty, so the chart leaves it out") }}
  {{- else if and (eq $json "{}") (kindIs "map" $shape) (hasSuffix ".config" $path) }}
    {{- $_ := unset $map $key }}
  {{- else if ne $json "null" }}
    {{- include "ananta.checkValue" (list $walk $map $key $shape (print $path "." $key)) }}
  {{- end }}
{{- end }}
{{- end }}

{{/* Takes the same list as "ananta.checkValue". toJson prints all digits of a number, where toString gives 1e+06. */}}
{{- define "ananta.checkScalar" -}}
{{- $walk := index . 0 }}{{ $map := index . 1 }}{{ $key := index . 2 }}{{ $type := index . 3 }}{{ $path := index . 4 }}
{{- $value := index $map $key }}
{{- $json := toJson $value }}
{{- if and (has $type (list "number" "as")) (regexMatch `^"(0|[1-9][0-9]{0,14})"$` $json) }}{{ $value = int64 $value }}
{{- else if and (eq $type "flag") (regexMatch `^"(true|false)"$` $json) }}{{ $value = eq $value "true" }}
{{- else if and (has $type (list "label" "annotation")) (regexMatch `^(-?[0-9]+|true|false)$` $json) }}{{ $value = $json }}
{{- else if and (eq $type "peer") (kindIs "string" $value) }}{{ $value = regexReplaceAll `\W` $value "_" }}
{{- end }}
{{- $_ := set $map $key $value }}
{{- $rule := get $walk.types $type }}
{{- if not (regexMatch (first $rule) (toJson $value)) }}{{ include "ananta.warn" (list $walk.values $path " must be " (last $rule)) }}{{ end }}
{{- end }}

{{/* Takes the values, and warns of those that another value makes pointless. */}}
{{- define "ananta.checkEffects" -}}
{{- $console := dict "console.config" .console.config "consolePort" .consolePort }}
{{- $unused := dict }}
{{- if .outsideSite }}
  {{- $site := dict "manager.config" .manager.config "mux.config" .mux.config "bgp" (compact (values .bgp)) "lostAfterSeconds" (ne (int .lostAfterSeconds) 300) }}
  {{- $_ := set $site "followNodes" (not .followNodes) }}
  {{- $_ := set $unused "outsideSite=true" (merge $site $console) }}
{{- end }}
{{- if not (include "ananta.isOn" .console) }}{{ $_ := set $unused "console.enabled=false" $console }}{{ end }}
{{- if not (include "ananta.isOn" .egress) }}
  {{- $_ := set $unused "egress.enabled=false" (dict "egress.args" .egress.args "egress.namespaces" .egress.namespaces) }}
{{- end }}
{{- if not .agent.enabled }}{{ $_ := set $unused "agent.enabled=false" (dict "agent.config" .agent.config) }}{{ end }}
{{- if .bgp.peers }}{{ $_ := set $unused "bgp.peers" (dict "mux.config.bgp" .mux.config.bgp) }}{{ end }}
{{- range $cause, $given := $unused }}
  {{- range $path, $value := $given }}
    {{- if $value }}{{ include "ananta.warn" (list $ $path " has no effect with " $cause) }}{{ end }}
  {{- end }}
{{- end }}
{{- end }}

{{/* Takes the values. */}}
{{- define "ananta.checkPods" -}}
{{- range $label, $own := dict "kubernetes.io/os" "linux" "kubernetes.io/arch" .architecture }}
  {{- if and $own (ne (dig $label $own $.nodeSelector) $own) }}
    {{- include "ananta.warn" (list $ "nodeSelector." $label " has no effect, since the pods need " $own) }}
  {{- end }}
{{- end }}
{{- if not (regexMatch `^([\w./-]+(,[\w./-]+)*)?$` .class) }}
  {{- include "ananta.warn" (list . "class must be a name like example.org/lb, or several with commas") }}
{{- end }}
{{- range $key, $value := pick .controller.config "managers" "cluster" "tenant" "tls" "pool" }}
  {{- if and (ne (toJson $value) "null") (dig "join" true $.controller.config) }}
    {{- include "ananta.warn" (list $ "the controller refuses controller.config." $key ", which comes from the Secret ananta-join") }}
  {{- end }}
{{- end }}
{{- range $part := list "controller" "manager" "mux" "agent" "egress" }}
  {{- range $kind, $amounts := pick ((get $ $part).resources | default dict) "requests" "limits" }}
    {{- range $name, $_ := kindIs "map" $amounts | ternary $amounts dict }}
      {{- if not (regexMatch "^(cpu|memory|ephemeral-storage)$|^hugepages-|/" $name) }}
        {{- include "ananta.warn" (list $ $part ".resources." $kind " has the unknown key " $name) }}
      {{- end }}
    {{- end }}
  {{- end }}
{{- end }}
{{- end }}

{{/* The warnings about a site that runs in the cluster. */}}
{{- define "ananta.checkSite" -}}
{{- $values := .Values }}
{{- if and (not $values.bgp.peers) (or $values.bgp.passwordSecret (omit $values.bgp "peers" "passwordSecret")) }}
  {{- include "ananta.warn" (list $values "bgp.peers is empty, so the site does not use BGP, and announces its addresses by ARP and ND") }}
{{- end }}
{{- $default := include "ananta.defaultPool" . }}
{{- $isChosen := or $values.defaultPool (eq $default "default") (hasKey (get $values.pools $default | default dict) "autoAssign") }}
{{- if and (gt (len $values.pools) 1) (not $isChosen) }}
  {{- include "ananta.warn" (list $values "Services that name no pool get their addresses from the pool " $default
      ", which was chosen by the alphabet.\nConfirm or change that with --set defaultPool=NAME") }}
{{- end }}
{{- with $values.pool }}{{ include "ananta.checkAddresses" (list $values "pool" .) }}{{ end }}
{{- range $name, $pool := $values.pools }}
  {{- with $pool.addresses }}{{ include "ananta.checkAddresses" (list $values (printf "pools.%s.addresses" $name) .) }}{{ end }}
{{- end }}
{{- end }}

{{/* Takes a list: the values, a path, and a pool's addresses. It finds the common slips, and leaves the rest to the managers. */}}
{{- define "ananta.checkAddresses" -}}
{{- $values := index . 0 }}{{ $path := index . 1 }}
{{- $address := `([0-9]+(\.[0-9]+){3}|[0-9A-Fa-f]*:[0-9A-Fa-f:.]+)` }}
{{- range $range := include "ananta.addresses" (last .) | fromJsonArray }}
  {{- if not (regexMatch (printf "^%s(/[0-9]+|-%s)?$" $address $address) $range) }}
    {{- include "ananta.warn" (list $values $path ": " $range " is not a prefix, an address, or a range with two whole addresses") }}
  {{- else if regexMatch `^[0-9.]+/([12]?[0-9]|3[01])$` $range }}
    {{- $number := 0 }}
    {{- range splitList "." (dir $range) }}{{ $number = add (mul $number 256) (atoi .) }}{{ end }}
    {{- $size := 1 }}
    {{- range untilStep (atoi (base $range)) 32 1 }}{{ $size = mul $size 2 }}{{ end }}
    {{- if mod $number $size }}{{ include "ananta.warn" (list $values $path ": " $range " has bits beyond its length") }}{{ end }}
  {{- end }}
{{- else }}
  {{- include "ananta.warn" (list $values $path " has no addresses") }}
{{- end }}
{{- end }}
