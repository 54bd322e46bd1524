# Alert rules for the metrics of ananta-kubernetes. They assume one Prometheus job for each cluster's replicas.
groups:
  - name: ananta-kubernetes
    rules:
      - alert: AnantaKubernetesStalled
        expr: max by (job) (ananta_kubernetes_api_up * ananta_kubernetes_managers_up) == 0 or absent(ananta_kubernetes_api_up)
        for: 3m
        labels: { severity: page }
        annotations:
          summary: VIPs do not follow their Services
          description: No replica of ananta-kubernetes holds the Lease and reaches both the API server and the managers. Its log has the cause.

      - alert: AnantaKubernetesRefused
        expr: max by (job) (ananta_kubernetes_leader * (ananta_kubernetes_refused + ananta_kubernetes_foreign_vips)) > 0
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: The controller may not change some VIPs
          description: "`kubectl describe service` and the controller's log have the cause, such as a full pool."
