# deploy/render-manifests writes this file from deploy/helm/templates/controller.yaml.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: ananta-controller
  namespace: ananta-system
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: { app.kubernetes.io/name: ananta-controller }
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: ananta-controller
  namespace: ananta-system
spec:
  replicas: 2
  strategy:
    rollingUpdate: { maxUnavailable: 0, maxSurge: 1 }
  selector:
    matchLabels: { app.kubernetes.io/name: ananta-controller }
  template:
    metadata:
      labels: { app.kubernetes.io/name: ananta-controller }
      annotations: { ananta.io/config: "e8869cea958355f4" } # a change restarts the pods
    spec:
      nodeSelector: { kubernetes.io/os: linux }
      dnsPolicy: Default
      enableServiceLinks: false
      serviceAccountName: ananta-controller
      priorityClassName: system-cluster-critical
      tolerations:
        - { key: node-role.kubernetes.io/control-plane, operator: Exists, effect: NoSchedule }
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
          image: ananta
          terminationMessagePolicy: FallbackToLogsOnError
          command: [ananta-kubernetes, --config, /etc/ananta/config/kubernetes.json]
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
          resources:
            limits:
              memory: 512Mi
            requests:
              cpu: 50m
              memory: 64Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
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
              - secret:
                  name: ananta-join
                  optional: true
                  items:
                    - { key: pool, path: pool }
