{{- include "ananta.prepare" . -}}
{{- if include "ananta.hasHooks" . }}
# A pod that ends leaves its filters and files, so that connections survive an upgrade. These hooks remove them for good:
# a Job stops the pods, a DaemonSet cleans each node, and a second Job waits for that.
{{ include "ananta.account" (dict "root" . "name" "ananta-uninstall" "annotations" (include "ananta.hook" 1)) }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: ananta-uninstall
  {{- include "ananta.hook" 0 | nindent 2 }}
rules:
  - apiGroups: [""]
    resources: [services, nodes]
    verbs: [list]
  - apiGroups: [""]
    resources: [services/status]
    verbs: [patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: ananta-uninstall
  namespace: {{ include "ananta.namespace" . }}
  {{- include "ananta.hook" 0 | nindent 2 }}
rules:
  - apiGroups: [""]
    resources: [pods]
    verbs: [list]
  - apiGroups: [apps]
    resources: [daemonsets, deployments]
    resourceNames: [ananta-controller, ananta-manager, ananta-mux, ananta-agent, ananta-egress, ananta-clean]
    verbs: [get, delete]
{{- range $weight, $arguments := dict "2" (list "stop" (.Values.class | default "ananta.io/load-balancer")) "4" (list "wait") }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: ananta-uninstall-{{ first $arguments }}
  namespace: {{ include "ananta.namespace" $ }}
  {{- include "ananta.hook" $weight | nindent 2 }}
spec:
  template:
    metadata:
      labels: { app.kubernetes.io/name: ananta-uninstall }
      {{- include "ananta.onlyPodAnnotations" $ }}
    spec:
      {{- include "ananta.pod" $ | nindent 6 }}
      serviceAccountName: ananta-uninstall
      restartPolicy: OnFailure
      hostNetwork: true
      tolerations:
        - { key: node-role.kubernetes.io/control-plane, operator: Exists, effect: NoSchedule }
        - { key: node.kubernetes.io/unschedulable, operator: Exists, effect: NoSchedule }
        - { key: node.kubernetes.io/unreachable, operator: Exists, effect: NoExecute, tolerationSeconds: 0 } # moves on at once
        {{- with $.Values.tolerations }}{{ toYaml . | nindent 8 }}{{ end }}
      terminationGracePeriodSeconds: 1
      containers:
        - name: uninstall
          {{- include "ananta.image" $ | nindent 10 }}
          command: {{ concat (list "ananta-kubernetes" "uninstall") $arguments | toJson }}
          {{- include "ananta.capabilities" "" | nindent 10 }}
{{- end }}
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: ananta-clean
  namespace: {{ include "ananta.namespace" . }}
  {{- include "ananta.hook" 3 | nindent 2 }}
spec:
  selector:
    matchLabels: { app.kubernetes.io/name: ananta-clean }
  template:
    metadata:
      labels: { app.kubernetes.io/name: ananta-clean }
      {{- include "ananta.onlyPodAnnotations" . }}
    spec:
      {{- include "ananta.pod" . | nindent 6 }}
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 1
      {{- include "ananta.onEveryNode" . | nindent 6 }}
      initContainers:
        - name: egress
          {{- include "ananta.image" . | nindent 10 }}
          command: [ananta-kubernetes, egress, --clean-up]
          {{- include "ananta.nodeRights" (list $ "NET_ADMIN") | nindent 10 }}
        {{- if .Values.agent.enabled }}
        - name: node
          {{- include "ananta.image" . | nindent 10 }}
          command: [anantactl, kubernetes, clean, "--yes"]
          env:
            - { name: ANANTA_SYSCTL_NET, value: /host/proc/sys/net }
          {{- include "ananta.nodeRights" (list $ "BPF, NET_ADMIN, NET_RAW, PERFMON") | nindent 10 }}
          # Only a mount of its parent lets it delete a directory itself.
          volumeMounts:
            - { name: lib, mountPath: /var/lib }
            - { name: run, mountPath: /run }
            - { name: sysctl, mountPath: /host/proc/sys/net }
        {{- end }}
      containers:
        - name: done
          {{- include "ananta.image" . | nindent 10 }}
          command: [sleep, infinity]
          {{- include "ananta.capabilities" "" | nindent 10 }}
      volumes:
        - name: lib
          hostPath: { path: /var/lib, type: Directory }
        - name: run
          hostPath: { path: /run, type: Directory }
        - name: sysctl
          hostPath: { path: /proc/sys/net, type: Directory }
{{- end }}
