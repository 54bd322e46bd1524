# docs/reference/helm.md describes these values.

# Unused addresses for Services: a prefix, a range FIRST-LAST or one address, or a list of those.
pool: ""
# Further pools, like { internal: { addresses: [192.0.2.64/28], namespaces: [shop] } }.
pools: {}

# Without peers, the muxes announce addresses by ARP and ND. With peers, give `as` too.
bgp:
  peers: []
  # A Secret whose key "password" serves all peers that have no password of their own.
  passwordSecret: ""

# Also serve the Services that have no loadBalancerClass.
defaultClass: false
# The loadBalancerClass to serve. Empty means ananta.io/load-balancer.
class: ""

# Empty means localhost/ananta:VERSION, which deploy/image builds.
image: ""
imagePullPolicy: ""
imagePullSecrets: []
# amd64 or arm64 keeps the pods off the other nodes, if the image has only this architecture.
architecture: ""

# Only nodes with these labels get a manager or a mux.
serverSelector: {}
# A manager that has been silent for so long is replaced.
lostAfterSeconds: 300
# 0 means 8443, if that port is free.
consolePort: 0
# Start a node's new mux or agent pod before the old one ends, which shortens the pause of an upgrade.
overlapPods: true

# Join a site outside the cluster, with the Secret that `anantactl kubernetes add` prints.
outsideSite: false

# Each `config` has further fields for that program's configuration file.
controller:
  replicas: 2
  config: {}
  resources:
    requests: { cpu: 50m, memory: 64Mi }
    limits: { memory: 512Mi }
manager:
  config: {}
  resources:
    requests: { cpu: 20m, memory: 32Mi }
console:
  config: {}
mux:
  config: {}
  resources:
    requests: { cpu: 50m, memory: 64Mi }
agent:
  enabled: true
  config: {}
  resources:
    requests: { cpu: 250m, memory: 64Mi }
egress:
  args: []
  resources:
    requests: { cpu: 10m, memory: 32Mi }
    limits: { memory: 256Mi }
