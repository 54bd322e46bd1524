# A VIP in front of two servers: anantactl vip apply -f web.yaml
name: web
pool: default          # the managers choose the address, and the name keeps it
tenant: default
labels:
  env: prod
endpoints:
  - name: http
    protocol: tcp
    port: 80
    dips:              # the servers' own addresses, as in `anantactl dip list`
      - { dip: 192.0.2.11, port: 8080 }
      - { dip: 192.0.2.12, port: 8080 }
    probe: { type: http, path: / }
