{{- include "ananta.prepare" . -}}
{{- if include "ananta.isOn" .Values.egress }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: ananta-egress
  namespace: {{ include "ananta.namespace" . }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: ananta-egress
rules:
  - apiGroups: [""]
    resources: [services, nodes]
    verbs: [list, watch]
  {{- if not .Values.egress.namespaces }}
  # It asks only for the pods of its own node, to verify the addresses in EndpointSlices. RBAC cannot express that limit.
  - apiGroups: [""]
    resources: [pods]
    verbs: [list, watch]
  {{- end }}
  - apiGroups: [discovery.k8s.io]
    resources: [endpointslices]
    verbs: [list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: ananta-egress
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: ananta-egress }
subjects:
  - { kind: ServiceAccount, name: ananta-egress, namespace: {{ include "ananta.namespace" . }} }
{{- range .Values.egress.namespaces }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: { name: ananta-egress, namespace: {{ quote . }} }
rules:
  - { apiGroups: [""], resources: [pods], verbs: [list, watch] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: { name: ananta-egress, namespace: {{ quote . }} }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: ananta-egress }
subjects:
  - { kind: ServiceAccount, name: ananta-egress, namespace: {{ include "ananta.namespace" $ }} }
{{- end }}
{{- end }}
