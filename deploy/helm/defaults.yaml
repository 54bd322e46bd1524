# The keys of the value `defaults`. `test-kubernetes-option-rows --print` writes this file.
max-nodes: { least: 1, most: 4096 }
delivery: { words: ["default", "VIP", "NodePort"] }
announce: { words: ["default", "bgp", "segment", "arp"] }
serve: { words: ["all", "holder"] }
prefer: { name: true }
on-failover: { words: ["keep", "close"] }
self-source: { words: ["link-local", "vip"] }
drain: { least: 1, most: 2592000 }
after-drain: { words: ["keep", "close"] }
when-all-down: { words: ["send", "refuse", "withdraw"] }
when-no-endpoint: { words: ["drop", "refuse"] }
connection-log: { words: ["none", "all"] }
idle-tcp: { least: 10, most: 2592000 }
idle-udp: { least: 10, most: 2592000 }
idle-reset: { words: ["true", "false"] }
fastpath: { words: ["true", "false"] }
max-pps: { least: 1, most: 1000000000 }
max-bps: { least: 12000, most: 10000000000000 }
max-connections-per-second: { least: 1, most: 1000000000 }
snat-max-ports-per-dip: { least: 8, most: 65536 }
snat-idle: { least: 1, most: 86400 }
max-connections: { least: 1, most: 100000000 }
max-client-connections: { least: 1, most: 100000000 }
balance: { words: ["hash", "load"] }
slow-start: { least: 0, most: 86400 }
passive-health: { words: ["true", "false"] }
follow-answers: { words: ["true", "false"] }
probe-interval: { least: 0.1, most: 3600 }
probe-timeout: { least: 0.001, most: 3600 }
probe-up: { least: 1, most: 100 }
probe-down: { least: 1, most: 100 }
