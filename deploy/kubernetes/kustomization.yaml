# For nodes that are plain machines: the controller, and an agent and an egress pod on each node.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [without-agents, agent.yaml]
components: [image]
