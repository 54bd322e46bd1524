# For a controller that runs outside the cluster.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [../access, token.yaml]
