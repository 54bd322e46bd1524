# Kubernetes fills in a token that lasts until this Secret is deleted. One from `kubectl create token` expires after an hour.
apiVersion: v1
kind: Secret
metadata:
  name: ananta-controller
  namespace: ananta-system
  annotations:
    kubernetes.io/service-account.name: ananta-controller
type: kubernetes.io/service-account-token
