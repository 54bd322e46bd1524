# Two endpoints with the same VMs. `anantactl vip check shop.yaml` finds faults without a cluster.
vip: 203.0.113.10
tenant: shop
endpoints:
  - name: web
    protocol: tcp
    port: 80
    dips: &vms
      - { dip: 10.1.1.11, port: 8080 }
      - { dip: 10.1.2.11, port: 8080, weight: 2 }
  - name: admin
    protocol: tcp
    port: 8080
    allow: [192.0.2.0/24]
    dips: *vms
