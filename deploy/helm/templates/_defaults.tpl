{{/*
Refuses a default that would keep the controller from starting. Only the controller can check a number with a unit.
One in controller.config gets a warning instead, since the image may be newer than the chart.
*/}}
{{- define "ananta.checkDefaults" -}}
{{- $known := .Files.Get "defaults.yaml" | fromYaml }}
{{- $all := dict "defaults" .Values.defaults }}
{{- range $name, $pool := .Values.pools }}{{ $_ := set $all (printf "pools.%s.defaults" $name) $pool.defaults }}{{ end }}
{{- $config := .Values.controller.config }}
{{- $_ := set $all "controller.config.defaults" $config.defaults }}
{{- range $name, $defaults := kindIs "map" $config.pool_defaults | ternary $config.pool_defaults dict }}
  {{- $_ := set $all (print "controller.config.pool_defaults." $name) $defaults }}
{{- end }}
{{- range $path, $defaults := $all }}
  {{- range $key, $value := kindIs "map" $defaults | ternary $defaults dict }}
    {{- $form := get $known $key }}
    {{- $text := toString $value }}
    {{- $expected := "" }}
    {{- $problem := "" }}
    {{- if not $form }}
      {{- $problem = print "must be one of these keys: " (keys $known | sortAlpha | join ", ") }}
    {{- else if $form.words }}
      {{- if not (regexMatch (printf "^(?i:%s)$" (join "|" $form.words)) $text) }}{{ $expected = join " or " $form.words }}{{ end }}
    {{- else if $form.name }}
      {{- if not (regexMatch "^[a-z0-9.-]{0,253}$" $text) }}{{ $expected = "a name in lower case" }}{{ end }}
    {{- else if regexMatch "^[0-9.]+(e[+]?[0-9]+)?$" $text }}
      {{- if or (lt (float64 $text) (float64 $form.least)) (gt (float64 $text) (float64 $form.most)) }}
        {{- $expected = printf "%.15g to %.15g" (float64 $form.least) (float64 $form.most) }}
      {{- end }}
    {{- else if not (regexMatch "^[0-9.]" $text) }}
      {{- $expected = "a number" }}
    {{- end }}
    {{- if $expected }}{{ $problem = printf "must be %s, but is %q" $expected $text }}{{ end }}
    {{- if and $problem (hasPrefix "controller." $path) }}
      {{- include "ananta.warn" (list $.Values $path "." $key ": " $problem) }}
    {{- else if $problem }}
      {{- fail (printf "%s.%s: %s" $path $key $problem) }}
    {{- end }}
  {{- end }}
{{- end }}
{{- end }}
