{{- include "ananta.prepare" . -}}
{{- with .Values.warnings }}
# `helm template` prints no notes, and tools such as Argo CD drop comments. No program reads this object.
apiVersion: v1
kind: ConfigMap
metadata:
  name: ananta-warnings
  namespace: {{ include "ananta.namespace" $ }}
data:
  warnings: | {{- join "\n" . | nindent 4 }}
{{- end }}
