"""Tests with the real Kubernetes control plane and kube-proxy in a lab. They derive from case.KubernetesTest."""
