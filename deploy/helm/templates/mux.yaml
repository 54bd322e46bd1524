{{- include "ananta.prepare" . -}}
{{- if not .Values.outsideSite }}
{{- $fields := deepCopy .Values.mux.config }}
{{- $hasBgp := not (empty .Values.bgp.peers) }}
{{- /* With peers, "ananta.refuseUnknownKeys" does this. A release that already has one can still be upgraded. */}}
{{- if and .Release.IsInstall (not $hasBgp) }}
{{- with include "ananta.unknownBgpKeys" . }}{{ fail (printf "bgp has the unknown key %s and no peers, so the site would not use BGP: list the routers in bgp.peers" .) }}{{ end }}
{{- end }}
{{- if $hasBgp }}
{{- $bgp := omit .Values.bgp "passwordSecret" | deepCopy }}
{{- $_ := required "bgp.as is missing: it is the AS number of the nodes" $bgp.as }}
{{- range $peer := $bgp.peers }}
{{- if and $.Values.bgp.passwordSecret (not $peer.password) }}{{ $_ := set $peer "password" "$(BGP_PASSWORD)" }}{{ end }}
{{- end }}
{{- $_ := set $fields "bgp" (merge $bgp (dict "file" "/run/bird/bird.conf")) }}
{{- end }}
# The muxes, on the nodes' own interfaces. On a node that has none, the container stands by.
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: ananta-mux
  namespace: {{ include "ananta.namespace" . }}
spec:
  {{- /* Two BIRDs cannot share a node. */}}
  {{- include "ananta.rollout" (and .Values.overlapPods (not $hasBgp)) | nindent 2 }}
  selector:
    matchLabels: { app.kubernetes.io/name: ananta-mux }
  template:
    metadata:
      labels: { app.kubernetes.io/name: ananta-mux }
      {{- include "ananta.onlyPodAnnotations" . }}
    spec:
      {{- include "ananta.pod" . | nindent 6 }}
      automountServiceAccountToken: false
      {{- include "ananta.onEveryNode" . | nindent 6 }}
      {{- if $hasBgp }}
      initContainers:
        # As a sidecar it ends after the mux, which first asks the routers to prefer the other muxes.
        - name: bird
          restartPolicy: Always
          {{- include "ananta.image" . | nindent 10 }}
          command: [ananta-kubernetes, run, /run/bird/bird.conf, bird, -d, -s, /run/bird/bird.ctl, -c]
          env:
            - { name: ANANTA_NO_RESTART, value: "1" } # the mux reconfigures BIRD, which keeps the sessions
          resources:
            requests: { cpu: 10m, memory: 16Mi }
          {{- include "ananta.nodeRights" (list $ "NET_ADMIN, NET_BIND_SERVICE, NET_RAW") | nindent 10 }}
          volumeMounts:
            - { name: bird, mountPath: /run/bird }
      {{- end }}
      containers:
        - name: mux
          {{- include "ananta.image" . | nindent 10 }}
          command: [ananta-kubernetes, run, /etc/ananta/mux.json, ananta-mux, --config]
          env:
            - { name: ANANTA_SYSCTL_NET, value: /host/proc/sys/net }
            - { name: ANANTA_READY_FILE, value: /run/dpdk/ready }
            {{- with .Values.bgp.passwordSecret }}
            - name: BGP_PASSWORD
              valueFrom: { secretKeyRef: { name: {{ quote . }}, key: password } }
            {{- end }}
            {{- if $hasBgp }}
            - { name: ANANTA_NODE_FILE, value: /etc/ananta/cluster-node }
            {{- end }}
            {{- with $fields }}
            - {{ include "ananta.fields" . }}
            - { name: ANANTA_FIELDS_FILE, value: /run/bird/mux.json } # they may hold passwords
            {{- end }}
          {{- include "ananta.startupProbe" "exec: { command: [ananta-kubernetes, run, --ready] }" | nindent 10 }}
          # No limits: a throttled mux drops packets.
          resources: {{- toYaml .Values.mux.resources | nindent 12 }}
          {{- include "ananta.nodeRights" (list $ "BPF, NET_ADMIN, NET_RAW, PERFMON") | nindent 10 }}
          volumeMounts:
            {{- include "ananta.siteMounts" . | nindent 12 }}
            {{- include "ananta.hiddenKeys" (list "mux-tls") | nindent 12 }}
            - { name: nothing, mountPath: /var/lib/ananta/manager, readOnly: true }
            - { name: nothing, mountPath: /var/lib/ananta/manager-backups, readOnly: true }
            {{- include "ananta.packetMounts" . | nindent 12 }}
            - { name: bird, mountPath: /run/bird }
      volumes:
        {{- include "ananta.siteVolumes" . | nindent 8 }}
        {{- include "ananta.packetVolumes" . | nindent 8 }}
        - name: bird
          emptyDir: { medium: Memory }
{{- end }}
