# deploy/render-manifests writes this file from deploy/helm/templates/egress.yaml.
# Translates the connections of pods whose Service has the annotation ananta.io/egress.
# It also refuses UDP for Services with the policy Local that have no pod on the node, so that their clients move on.
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: ananta-egress
  namespace: ananta-system
spec:
  updateStrategy:
    rollingUpdate: { maxUnavailable: 10% } # the rules stay while a pod restarts
  selector:
    matchLabels: { app.kubernetes.io/name: ananta-egress }
  template:
    metadata:
      labels: { app.kubernetes.io/name: ananta-egress }
    spec:
      nodeSelector: { kubernetes.io/os: linux }
      dnsPolicy: Default
      enableServiceLinks: false
      serviceAccountName: ananta-egress
      priorityClassName: system-node-critical
      hostNetwork: true
      tolerations:
        - operator: Exists
      securityContext:
        runAsUser: 0 # Kubernetes gives capabilities only to root
        runAsGroup: 0
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: egress
          image: ananta
          terminationMessagePolicy: FallbackToLogsOnError
          # Add --class if you change class in kubernetes.json.
          command: [ananta-kubernetes, egress, --node, $(NODE_NAME), --listen, "127.0.0.1:7481"]
          env:
            - name: NODE_NAME
              valueFrom: { fieldRef: { fieldPath: spec.nodeName } }
          readinessProbe:
            httpGet: { host: 127.0.0.1, port: 7481, path: /readyz }
            periodSeconds: 2
            timeoutSeconds: 5
          livenessProbe:
            httpGet: { host: 127.0.0.1, port: 7481, path: /healthz }
            timeoutSeconds: 5
            failureThreshold: 6
          resources:
            limits:
              memory: 256Mi
            requests:
              cpu: 10m
              memory: 32Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL], add: [NET_ADMIN] }
