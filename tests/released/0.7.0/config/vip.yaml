# Comments, anchors, merge keys and several documents in one file.
vip: 203.0.113.64
tenant: blog
endpoints:
  - &web
    name: web
    protocol: tcp
    port: 80
    dips: [{dip: 10.1.2.12, port: 8080}]
  - {<<: *web, name: other, port: 81}
---
group: back
tenant: shop
rules:
  - {direction: in, protocol: icmp}
