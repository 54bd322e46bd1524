{{- include "ananta.prepare" . -}}
{{- if not .Values.outsideSite }}
# Makes each node a server of the site. Three nodes run a manager and a console, and on the others those containers stand by.
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: ananta-manager
  namespace: {{ include "ananta.namespace" . }}
spec:
  {{- include "ananta.rollout" false | nindent 2 }}
  selector:
    matchLabels: { app.kubernetes.io/name: ananta-manager }
  template:
    metadata:
      labels: { app.kubernetes.io/name: ananta-manager }
      annotations: { kubectl.kubernetes.io/default-container: site{{ include "ananta.podAnnotations" . }} }
    spec:
      {{- include "ananta.pod" . | nindent 6 }}
      serviceAccountName: ananta-manager
      automountServiceAccountToken: false # only the container site may read the Secrets
      {{- include "ananta.onEveryNode" . | nindent 6 }}
      containers:
        - name: site
          {{- include "ananta.image" . | nindent 10 }}
          command: [ananta-kubernetes, site, $(NODE_NAME)]
          env:
            - name: NODE_NAME
              valueFrom: { fieldRef: { fieldPath: spec.nodeName } }
            - { name: ANANTA_SITE_POD, value: "1" }
            - { name: XDG_CONFIG_HOME, value: /run/ananta-context }
            {{- /* The default of a site whose id ends in /guest, unless the console's own fields rely on port 8443. */}}
            {{- if not (contains ":8443" (toJson .Values.console.config)) }}
            - { name: ANANTA_CONSOLE_PORT, value: "7408" }
            {{- end }}
          {{- include "ananta.probes" "exec: { command: [ananta-kubernetes, site, --ready] }" | nindent 10 }}
          resources:
            requests: { cpu: 10m, memory: 16Mi }
          {{- include "ananta.nodeRights" (list $ "") | nindent 10 }}
          volumeMounts:
            {{- include "ananta.siteMounts" . | nindent 12 }}
            - { name: scratch, mountPath: /run }
            - { name: state, mountPath: /run/ananta }
            - { name: tmp, mountPath: /tmp }
            - { name: tmp, mountPath: /var/log }
            - { name: account, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true }
        - name: manager
          {{- include "ananta.image" . | nindent 10 }}
          command: [ananta-kubernetes, run, /etc/ananta/manager.json, ananta-manager, --config]
          env:
            - { name: ANANTA_AWAIT_REPAIR, value: "1" }
            - { name: ANANTA_SITE_POD, value: "1" }
            # Nothing would rotate an audit file. `anantactl audit` reads the record in the manager's data.
            - {{ include "ananta.fields" (mergeOverwrite (fromJson `{"audit": {"file": null}}`) .Values.manager.config) }}
          resources: {{- toYaml .Values.manager.resources | nindent 12 }}
          {{- include "ananta.nodeRights" (list $ "") | nindent 10 }}
          volumeMounts:
            {{- include "ananta.siteMounts" . | nindent 12 }}
            {{- include "ananta.hiddenKeys" (list "manager-tls" "issuer") | nindent 12 }}
        {{- if include "ananta.isOn" .Values.console }}
        - name: console
          {{- include "ananta.image" . | nindent 10 }}
          command: [ananta-kubernetes, run, /etc/ananta/gateway.json, ananta-gateway, --config]
          env:
            - { name: ANANTA_AWAIT_REPAIR, value: "1" }
          {{- with .Values.console.config }}
            - {{ include "ananta.fields" . }}
          {{- end }}
          resources:
            requests: { cpu: 10m, memory: 16Mi }
            limits: { memory: 4Gi } # a last resort, above the plan of the largest cluster
          {{- include "ananta.nodeRights" (list $ "NET_BIND_SERVICE") | nindent 10 }}
          volumeMounts:
            - { name: config, mountPath: /etc/ananta }
            {{- include "ananta.hiddenKeys" (list "gateway-tls") | nindent 12 }}
        {{- end }}
      volumes:
        {{- include "ananta.siteVolumes" . | nindent 8 }}
        - name: state
          hostPath: { path: /run/ananta, type: DirectoryOrCreate }
        - name: scratch
          emptyDir: { medium: Memory }
        - name: tmp
          emptyDir: {}
        - name: account
          projected:
            sources:
              - serviceAccountToken: { path: token }
              - configMap: { name: kube-root-ca.crt, items: [{ key: ca.crt, path: ca.crt }] }
              - downwardAPI: { items: [{ path: namespace, fieldRef: { fieldPath: metadata.namespace } }] }
{{- end }}
