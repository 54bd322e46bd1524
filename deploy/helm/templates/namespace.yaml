{{- if eq .Release.Namespace "default" }}
{{- $found := lookup "v1" "Namespace" "" (include "ananta.namespace" .) }}
{{- if dig "metadata" "deletionTimestamp" "" $found }}
{{- fail "Kubernetes is still deleting the namespace ananta-system: run `kubectl wait --for=delete namespace/ananta-system`, and then try again" }}
{{- end }}
{{- /* A namespace that somebody else has made stays theirs, so `helm uninstall` does not delete it. */}}
{{- if or (not $found) (eq (dig "metadata" "annotations" "meta.helm.sh/release-name" "" $found) .Release.Name) }}
apiVersion: v1
kind: Namespace
metadata:
  name: {{ include "ananta.namespace" . }}
  labels:
    # The DaemonSets use the node's network. The controller itself meets the level "restricted".
    pod-security.kubernetes.io/enforce: privileged
    pod-security.kubernetes.io/audit: privileged
    pod-security.kubernetes.io/warn: privileged
{{- end }}
{{- end }}
