{{- include "ananta.prepare" . -}}
{{- if .Values.agent.enabled }}
{{- $files := ternary "/var/lib/ananta-node" "/etc/ananta" .Values.outsideSite }}
# The host agent, on the node's own interface. Its filters and its flow table outlive the pod, so connections survive a rollout.
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: ananta-agent
  namespace: {{ include "ananta.namespace" . }}
spec:
  {{- include "ananta.rollout" .Values.overlapPods | nindent 2 }}
  selector:
    matchLabels: { app.kubernetes.io/name: ananta-agent }
  template:
    metadata:
      labels: { app.kubernetes.io/name: ananta-agent }
      {{- include "ananta.onlyPodAnnotations" . }}
    spec:
      {{- include "ananta.pod" . | nindent 6 }}
      automountServiceAccountToken: false
      {{- include "ananta.onEveryNode" . | nindent 6 }}
      {{- $hasEgress := include "ananta.isOn" .Values.egress }}
      {{- if or .Values.outsideSite (not $hasEgress) }}
      initContainers:
      {{- end }}
      {{- if not $hasEgress }}
        # The rules of egress outlive its pods.
        - name: remove-rules
          {{- include "ananta.image" . | nindent 10 }}
          command: [ananta-kubernetes, egress, --clean-up, --listen, "127.0.0.1:7481"]
          {{- include "ananta.nodeRights" (list $ "NET_ADMIN") | nindent 10 }}
      {{- end }}
      {{- if .Values.outsideSite }}
        # Gets the node's certificate and writes the agent's configuration. The agent's container never sees the token.
        {{- include "ananta.joiner" (list . "join" "100m") | nindent 8 }}
      {{- end }}
      containers:
        - name: agent
          {{- include "ananta.image" . | nindent 10 }}
          command: [ananta-kubernetes, run, {{ $files }}/agent.json, ananta-agent, --config]
          env:
            - { name: ANANTA_SYSCTL_NET, value: /host/proc/sys/net }
            - { name: ANANTA_READY_FILE, value: /run/dpdk/ready }
            {{- with .Values.agent.config }}
            - {{ include "ananta.fields" . }}
            {{- end }}
          {{- $check := printf "exec: { command: [anantactl, kubernetes, ready, /run/ananta%s] }" (ternary ", --skip-joined" "" .Values.outsideSite) }}
          {{- include "ananta.probes" $check | nindent 10 }}
          # No limits: a throttled agent drops packets, and its tables have fixed sizes. It sleeps when idle and needs no hugepages.
          resources: {{- toYaml .Values.agent.resources | nindent 12 }}
          {{- include "ananta.nodeRights" (list $ "BPF, NET_ADMIN, NET_RAW, PERFMON") | nindent 10 }}
          volumeMounts:
            - { name: identity, mountPath: {{ $files }} }
            {{- if not .Values.outsideSite }}
            {{- include "ananta.hiddenKeys" (list "agent-tls") | nindent 12 }}
            {{- end }}
            - { name: state, mountPath: /run/ananta }
            - { name: log, mountPath: /var/log/ananta-agent }
            {{- include "ananta.packetMounts" . | nindent 12 }}
        {{- if .Values.outsideSite }}
        # Joins again when the node gets another address. The agent then restarts.
        {{- include "ananta.joiner" (list . "follow" "1m") | nindent 8 }}
        {{- end }}
      volumes:
        {{- if .Values.outsideSite }}
        - name: join
          secret:
            secretName: ananta-join
            defaultMode: 0400
            items:
              - { key: managers, path: managers }
              - { key: cluster, path: cluster }
              - { key: agent-token, path: agent-token }
        {{- else }}
        - name: nothing
          emptyDir: {}
        {{- end }}
        - name: identity
          hostPath: { path: {{ ternary $files "/var/lib/ananta-site/etc" .Values.outsideSite }}, type: DirectoryOrCreate }
        - name: state
          hostPath: { path: /run/ananta, type: DirectoryOrCreate }
        - name: log
          hostPath: { path: /var/log/ananta-agent, type: DirectoryOrCreate }
        {{- include "ananta.packetVolumes" . | nindent 8 }}
{{- end }}
{{- /* A container that runs `anantactl kubernetes VERB`. It takes a list: the context, the verb, and the request for CPU. */}}
{{- define "ananta.joiner" -}}
{{- $verb := index . 1 -}}
- name: {{ $verb }}
  {{- include "ananta.image" (first .) | nindent 2 }}
  command: [anantactl, kubernetes, {{ $verb }}, /etc/ananta/join, /var/lib/ananta-node, /run/ananta, --name, $(NODE_NAME), --address, $(NODE_IPS), --skip-joined]
  env:
    - name: NODE_NAME
      valueFrom: { fieldRef: { fieldPath: spec.nodeName } }
    - name: NODE_IPS
      valueFrom: { fieldRef: { fieldPath: status.hostIPs } }
  resources:
    requests: { cpu: {{ last . }}, memory: 32Mi }
  {{- include "ananta.nodeRights" (list (first .) "") | nindent 2 }}
  volumeMounts:
    - { name: join, mountPath: /etc/ananta/join, readOnly: true }
    - { name: identity, mountPath: /var/lib/ananta-node }
    - { name: state, mountPath: /run/ananta }
{{- end }}
