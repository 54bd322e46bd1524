{{- include "ananta.prepare" . -}}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: ananta-controller
  namespace: {{ include "ananta.namespace" . }}
spec:
  replicas: {{ .Values.controller.replicas }}
  strategy:
    rollingUpdate: { maxUnavailable: 0, maxSurge: 1 }
  selector:
    matchLabels: { app.kubernetes.io/name: ananta-controller }
  template:
    metadata:
      labels: { app.kubernetes.io/name: ananta-controller }
      annotations: { ananta.io/config: {{ print (include "ananta.controllerConfig" .) (include "ananta.defaultPool" .) | sha256sum | trunc 16 | quote }}
        {{- include "ananta.podAnnotations" . }} } # a change restarts the pods
    spec:
      {{- include "ananta.pod" . | nindent 6 }}
      serviceAccountName: ananta-controller
      priorityClassName: system-cluster-critical
      tolerations:
        - { key: node-role.kubernetes.io/control-plane, operator: Exists, effect: NoSchedule }
        {{- with .Values.tolerations }}{{ toYaml . | nindent 8 }}{{ end }}
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: { app.kubernetes.io/name: ananta-controller }
          matchLabelKeys: [pod-template-hash]
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: controller
          {{- include "ananta.image" . | nindent 10 }}
          command: [ananta-kubernetes, --config, /etc/ananta/config/kubernetes.json]
          {{- if not .Values.outsideSite }}
          env:
            - { name: ANANTA_SITE_POD, value: "1" }
          {{- end }}
          ports:
            - { name: metrics, containerPort: 7480 }
          readinessProbe:
            httpGet: { path: /readyz, port: metrics }
            periodSeconds: 2
            timeoutSeconds: 5
          livenessProbe:
            httpGet: { path: /healthz, port: metrics }
            timeoutSeconds: 5
            failureThreshold: 6
          resources: {{- toYaml .Values.controller.resources | nindent 12 }}
          {{- include "ananta.capabilities" "" | nindent 10 }}
          volumeMounts:
            - { name: config, mountPath: /etc/ananta/config, readOnly: true }
            - { name: join, mountPath: /etc/ananta/join, readOnly: true }
      volumes:
        - name: config
          configMap: { name: ananta-controller }
        - name: join
          projected:
            defaultMode: 0440
            sources:
              - secret:
                  name: ananta-join
                  items:
                    - { key: managers, path: managers }
                    - { key: cluster, path: cluster }
                    - { key: controller-token, path: controller-token }
              {{- if .Values.outsideSite }}
              - secret:
                  name: ananta-join
                  optional: true
              {{- else }}
              - configMap: # the Secret learns of another default pool too late for the new pods
                  name: ananta-site
              {{- end }}
                  items:
                    - { key: pool, path: pool }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: ananta-controller
  namespace: {{ include "ananta.namespace" . }}
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: { app.kubernetes.io/name: ananta-controller }
