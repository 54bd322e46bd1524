# The image of all pods. Change newName if you push it to a registry.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
images:
  - name: ananta
    newName: localhost/ananta
    newTag: 0.8.0
