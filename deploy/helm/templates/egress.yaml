{{- include "ananta.prepare" . -}}
{{- if include "ananta.isOn" .Values.egress }}
# Translates the connections of pods whose Service has the annotation ananta.io/egress.
# It also refuses UDP for Services with the policy Local that have no pod on the node, so that their clients move on.
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: ananta-egress
  namespace: {{ include "ananta.namespace" . }}
spec:
  updateStrategy:
    rollingUpdate: { maxUnavailable: 10% } # the rules stay while a pod restarts
  selector:
    matchLabels: { app.kubernetes.io/name: ananta-egress }
  template:
    metadata:
      labels: { app.kubernetes.io/name: ananta-egress }
      {{- include "ananta.onlyPodAnnotations" . }}
    spec:
      {{- include "ananta.pod" . | nindent 6 }}
      serviceAccountName: ananta-egress
      {{- include "ananta.onEveryNode" . | nindent 6 }}
      containers:
        - name: egress
          {{- include "ananta.image" . | nindent 10 }}
          # Add --class if you change class in kubernetes.json.
          command: [ananta-kubernetes, egress, --node, $(NODE_NAME), --listen, "127.0.0.1:7481"]
          {{- $args := .Values.egress.args }}
          {{- with .Values.class }}{{ $args = concat (list "--class" .) $args }}{{ end }}
          {{- range .Values.egress.namespaces }}{{ $args = concat $args (list "--namespace" .) }}{{ end }}
          {{- with $args }}
          args: {{ toJson . }}
          {{- end }}
          env:
            - name: NODE_NAME
              valueFrom: { fieldRef: { fieldPath: spec.nodeName } }
            {{- with include "ananta.redirects" . }}
            - { name: ANANTA_REDIRECTS, value: {{ quote . }} }
            {{- end }}
          readinessProbe:
            httpGet: { host: 127.0.0.1, port: 7481, path: /readyz }
            periodSeconds: 2
            timeoutSeconds: 5
          livenessProbe:
            httpGet: { host: 127.0.0.1, port: 7481, path: /healthz }
            timeoutSeconds: 5
            failureThreshold: 6
          resources: {{- toYaml .Values.egress.resources | nindent 12 }}
          {{- include "ananta.nodeRights" (list $ "NET_ADMIN") | nindent 10 }}
{{- end }}
