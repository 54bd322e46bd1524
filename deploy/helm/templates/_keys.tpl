{{/*
The keys and types of the values that values.schema.json leaves open. A schema can only refuse, and these get warnings.
"KEY!" cannot be null or an empty list, and "*" stands for any key. tests/kubernetes/test_rendering.py compares this with the programs.
*/}}
{{- define "ananta.keys" -}}
nodeSelector: { "*": label }
serverSelector: { "*": label }
podAnnotations: { "*": annotation }
tolerations: [{ key: any, operator: any, value: annotation, effect: any, tolerationSeconds: number }]
imagePullSecrets: [{ name: any }]
pools:
  "*": { addresses: any, namespaces: [namespace], announce: any, defaults: any, autoAssign: any, priority: any, namespaceSelectors: any, serviceSelectors: any }
bgp: &bgp
  as!: number
  router_id: address
  peers:
    - name: peer
      address!: address
      as!: as
      password: password
      multihop: number
      ttl_security: flag
      communities: [text]
      nodeSelectors: any
      port: number
      source_address: source
      local_as: number
      router_id: address
      hold_s: number
      keepalive_s: number
      bfd: { interval_ms: number, multiplier: number }
  listen_port: number
  warn_unknown_peers: flag
  passwordSecret: any
  bfd: { interval_ms: number, multiplier: number }
  hold_s: number
  keepalive_s: number
  communities: [text]
  restart_s: number
  external: flag
  divert_community: text
  file: text
  operator_file: text
  control: text
  bird: text
controller:
  replicas: any
  resources: &resources { requests: { "*": any }, limits: { "*": any }, claims: [{ name: any, request: any }] }
  config:
    join: text
    managers: [text]
    cluster: text
    tenant: text
    tls: text
    pool: text
    kubeconfig: text
    context: text
    class: text
    default_class: flag
    pool_namespaces: { "*!": [namespace] }
    pools:
      "*!":
        auto_assign: flag
        priority: number
        namespace_selectors: &selectors
          - matchLabels: { "*!": label }
            matchExpressions: [{ key!: text, operator!: operator, values!: [label] }]
        service_selectors: *selectors
    defaults: { "*": any }
    pool_defaults: { "*!": { "*": any } }
    node_selector: text
    egress_namespaces: clearable
    network: text
    namespace: text
    lease: { name: text, duration_s: number }
    listen: text
    max_nodes: number
    proxy_delay_ms: number
    proxy_health_port: number
    resync_s: number
    rebuilt: flag
manager:
  resources: *resources
  config:
    id!: number
    data_dir!: text
    cluster!: [{ id!: number, api!: text, raft!: text }]
    tls: text
    issuer: { dir!: text, life_s: number, grace_s: number, share: flag }
    audit: { max_mb: number, max_days: number, archive_mb: number, file: text, file_mb: number, syslog: flag }
    heartbeat_ms: number
    election_ms: number
console:
  enabled: any
  config:
    managers!: [text]
    tls: text
    listen: text
    url: text
    trusted_proxies: [text]
    sign_on:
      groups!: [{ group!: text, role!: text, tenant: text, read_only: flag }]
      token_name: text
      user_header: text
      groups_header: text
      groups_separator: text
      sign_out_url: text
    certificate: text
    key: text
    plain: flag
    console: text
    workers: number
    limits: { body_bytes: number, requests_per_s: number, failures_per_s: number, connections: number, request_ms: number, managers_ms: number }
mux:
  resources: *resources
  config:
    <<: &node
      name!: text
      address!: text
      address6: clearable
      uplink!:
        interface: clearable
        device: clearable
        driver: text
        vlan: number
        links: [{ interface: clearable, device: clearable, address!: text, address6: clearable, gateways!: [text] }]
        offloads: flag
        busy_poll: flag
        shared: flag
        cache_entries: number
        xdp: flag
        zero_copy: flag
        proof: flag
      tap: text
      gateways!: [text]
      managers!: [text]
      tls: text
      mtu: number
      workers: number
      eal: [clearable]
      bgp: *bgp
      routes: { interface!: text, table: number, prefixes: [text] }
      watchdog_ms: number
    state_dir: text
    drain_on_stop_ms: number
    vectors: text
    max_pps: number
    oversized: text
    max_pins: number
    encap_sources: [text]
    probe_hosts: flag
    probe_vips: flag
agent:
  enabled: any
  resources: *resources
  config:
    <<: *node
    local_socket!: text
    state_dir!: text
    boot_state: flag
    connection_log: { max_mb: number, max_days: number }
    max_vms: number
    max_flows: number
    max_dip_flows: number
    max_dip_loose_flows: number
    mss: number
    proxy_arp: flag
    probe_address: address
    probe_address6: address
    vm_driver: text
egress: { enabled: any, namespaces: any, args: [option], resources: *resources }
{{- end }}

{{/* For each type: the pattern of its values in JSON, and its description. */}}
{{- define "ananta.types" -}}
any: ['', '']
number: ['^(-?[0-9]+$|"[0-9])', a whole number]
as: ['^([0-9]+|"[0-9]+\.[0-9]+"|"(in|ex)ternal")$', 'a whole number, internal or external']
flag: ['^(true|false)$', true or false]
text: ['^".+"$', a text]
clearable: ['^"', a text]
password: ['^".+"$', a text in quotes that is not empty]
address: ['^"([0-9]+(\.[0-9]+){3}|[0-9A-Fa-f]*:[0-9A-Fa-f.]*:[0-9A-Fa-f:.]*)"$', an IP address]
source: ['^"(auto|[0-9]+(\.[0-9]+){3}|[0-9A-Fa-f]*:[0-9A-Fa-f.]*:[0-9A-Fa-f:.]*)"$', an IP address or auto]
peer: ['^"\w*"$', a name]
annotation: ['^"', a text]
label: ['^"[\w.-]{0,63}"$', 'up to 63 letters, digits, dots, hyphens and underscores']
operator: ['^"(In|NotIn|Exists|DoesNotExist)"$', 'In, NotIn, Exists or DoesNotExist']
namespace: ['^"([a-z0-9-]+\*?|\*)"$', 'one namespace, like shop or team-*']
option: ['^"([^-]|"|--(node|kubeconfig|context|class|default-class|never|exempt|namespace|listen)[="])', 'one option of `ananta-kubernetes egress`, or its value']
{{- end }}
