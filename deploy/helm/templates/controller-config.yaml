{{- include "ananta.prepare" . -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: ananta-controller
  namespace: {{ include "ananta.namespace" . }}
data:
  kubernetes.json: {{ include "ananta.controllerConfig" . | quote }}
