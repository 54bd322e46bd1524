# deploy/render-manifests writes this file from deploy/helm/templates/agent.yaml.
# The host agent, on the node's own interface. Its filters and its flow table outlive the pod, so connections survive a rollout.
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: ananta-agent
  namespace: ananta-system
spec:
  updateStrategy:
    rollingUpdate: { maxUnavailable: 0, maxSurge: 1 }
  selector:
    matchLabels: { app.kubernetes.io/name: ananta-agent }
  template:
    metadata:
      labels: { app.kubernetes.io/name: ananta-agent }
    spec:
      nodeSelector: { kubernetes.io/os: linux }
      dnsPolicy: Default
      enableServiceLinks: false
      automountServiceAccountToken: false
      priorityClassName: system-node-critical
      hostNetwork: true
      tolerations:
        - operator: Exists
      securityContext:
        runAsUser: 0 # Kubernetes gives capabilities only to root
        runAsGroup: 0
        seccompProfile: { type: RuntimeDefault }
      initContainers:
        # Gets the node's certificate and writes the agent's configuration. The agent's container never sees the token.
        - name: join
          image: ananta
          terminationMessagePolicy: FallbackToLogsOnError
          command: [anantactl, kubernetes, join, /etc/ananta/join, /var/lib/ananta-node, /run/ananta, --name, $(NODE_NAME), --address, $(NODE_IPS), --skip-joined]
          env:
            - name: NODE_NAME
              valueFrom: { fieldRef: { fieldPath: spec.nodeName } }
            - name: NODE_IPS
              valueFrom: { fieldRef: { fieldPath: status.hostIPs } }
          resources:
            requests: { cpu: 100m, memory: 32Mi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: join, mountPath: /etc/ananta/join, readOnly: true }
            - { name: identity, mountPath: /var/lib/ananta-node }
            - { name: state, mountPath: /run/ananta }
      containers:
        - name: agent
          image: ananta
          terminationMessagePolicy: FallbackToLogsOnError
          command: [ananta-kubernetes, run, /var/lib/ananta-node/agent.json, ananta-agent, --config]
          env:
            - { name: ANANTA_SYSCTL_NET, value: /host/proc/sys/net }
            - { name: ANANTA_READY_FILE, value: /run/dpdk/ready }
          startupProbe:
            exec: { command: [anantactl, kubernetes, ready, /run/ananta, --skip-joined] }
            periodSeconds: 3
            timeoutSeconds: 5
            failureThreshold: 100000000
          readinessProbe:
            exec: { command: [anantactl, kubernetes, ready, /run/ananta, --skip-joined] }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 2
          # No limits: a throttled agent drops packets, and its tables have fixed sizes. It sleeps when idle and needs no hugepages.
          resources:
            requests:
              cpu: 250m
              memory: 64Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL], add: [BPF, NET_ADMIN, NET_RAW, PERFMON] }
          volumeMounts:
            - { name: identity, mountPath: /var/lib/ananta-node }
            - { name: state, mountPath: /run/ananta }
            - { name: log, mountPath: /var/log/ananta-agent }
            - { name: dpdk, mountPath: /run/dpdk }
            - { name: sysctl, mountPath: /host/proc/sys/net }
            - { name: tun, mountPath: /dev/net/tun }
        # Joins again when the node gets another address. The agent then restarts.
        - name: follow
          image: ananta
          terminationMessagePolicy: FallbackToLogsOnError
          command: [anantactl, kubernetes, follow, /etc/ananta/join, /var/lib/ananta-node, /run/ananta, --name, $(NODE_NAME), --address, $(NODE_IPS), --skip-joined]
          env:
            - name: NODE_NAME
              valueFrom: { fieldRef: { fieldPath: spec.nodeName } }
            - name: NODE_IPS
              valueFrom: { fieldRef: { fieldPath: status.hostIPs } }
          resources:
            requests: { cpu: 1m, memory: 32Mi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: join, mountPath: /etc/ananta/join, readOnly: true }
            - { name: identity, mountPath: /var/lib/ananta-node }
            - { name: state, mountPath: /run/ananta }
      volumes:
        - name: join
          secret:
            secretName: ananta-join
            defaultMode: 0400
            items:
              - { key: managers, path: managers }
              - { key: cluster, path: cluster }
              - { key: agent-token, path: agent-token }
        - name: identity
          hostPath: { path: /var/lib/ananta-node, type: DirectoryOrCreate }
        - name: state
          hostPath: { path: /run/ananta, type: DirectoryOrCreate }
        - name: log
          hostPath: { path: /var/log/ananta-agent, type: DirectoryOrCreate }
        - name: dpdk
          emptyDir: {}
        # The program configures its own interfaces, and a container's /proc/sys is read-only.
        - name: sysctl
          hostPath: { path: /proc/sys/net, type: Directory }
        # If your runtime denies this device, the container needs "privileged: true", which the chart's value of that name sets.
        - name: tun
          hostPath: { path: /dev/net/tun, type: CharDevice }
