# For nodes that are VMs on Ananta's hosts, or that run their own agent.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [../access, controller.yaml, egress.yaml]
components: [../image]
# The generated name changes with the file, which restarts the controller.
configMapGenerator:
  - name: ananta-controller
    namespace: ananta-system
    files: [kubernetes.json]
