# Alert rules for Prometheus on the metrics of `anantactl metrics` (docs/guides/monitoring.md).
#
# severity "page": somebody is cut off, or the next failure will do it. "ticket": look into it in the morning.
# Several servers of the metrics, for safety, do no harm: samples of one thing are taken together first.
groups:
  - name: ananta-page
    rules:
      # One series for each VIP, with its name and tenant.
      - record: vip:ananta_vip_info:one
        expr: topk by (vip) (1, group by (vip, name, tenant) (ananta_vip_info))

      - alert: AnantaMetricsMissing
        expr: absent(ananta_up)
        for: 1m
        labels: { severity: page }
        annotations:
          summary: The Ananta cluster reports no metrics
          description: >-
            Prometheus has had no metrics for a minute. Check the gateways and Prometheus's token, or the service that runs `anantactl metrics`.
            Then ask the cluster itself: `anantactl status`.

      - alert: AnantaMetricsOld
        expr: time() - node_textfile_mtime_seconds{file=~".*ananta.prom"} > 60
        labels: { severity: page }
        annotations:
          summary: The metrics of the Ananta cluster are old
          description: >-
            The file for node_exporter is {{ $value | humanizeDuration }} old. Check the timer that runs `anantactl metrics FILE`, and ask the
            cluster itself: `anantactl status`.

      - alert: AnantaNoLeader
        expr: max(ananta_up) == 0
        for: 15s
        labels: { severity: page }
        annotations:
          summary: The Ananta managers have no leader
          description: >-
            Nothing can be changed, and VMs get no further ports for outbound connections. Muxes and hosts keep their current configuration.
            `anantactl cluster status` says which managers answer.

      - alert: AnantaRestoreNeeded
        expr: max(ananta_manager_foreign_nodes) > 0
        for: 15s
        labels: { severity: page }
        annotations:
          summary: Ananta nodes hold the state of another site
          description: >-
            They keep serving it, but follow no changes. If the managers have lost their data, restore a backup with
            `anantactl cluster restore FILE`. `anantactl status` says more.

      - alert: AnantaVipDown
        expr: max by (vip) (ananta_vip_endpoints_down) * on (vip) group_left (name, tenant) vip:ananta_vip_info:one > 0
        for: 5s
        labels: { severity: page }
        annotations:
          summary: >-
            VIP {{ $labels.vip }}{{ with $labels.tenant }} ({{ with $labels.name }}{{ . }}, {{ end }}tenant {{ . }}){{ end }}
            has endpoints without a DIP
          description: >-
            {{ $value }} endpoints of VIP {{ $labels.vip }} have no DIP that is eligible for new connections.
            `anantactl vip show {{ $labels.vip }}` says why.

      - alert: AnantaClientsFailing
        # Without any mux, AnantaTooFewMuxes speaks for all VIPs.
        expr: max by (vip, cause) (ananta_vip_failing{cause!="no-mux"}) * on (vip) group_left (name, tenant) vip:ananta_vip_info:one > 0
        for: 15s
        labels: { severity: page }
        annotations:
          summary: >-
            Clients of VIP {{ $labels.vip }}{{ with $labels.tenant }} ({{ with $labels.name }}{{ . }}, {{ end }}tenant {{ . }}){{ end }}
            fail: {{ $labels.cause }}
          description: "`anantactl vip show {{ $labels.vip }}` has the cause, the repair and the counts of each DIP."

      - alert: AnantaTooFewMuxes
        expr: >-
          (count(max by (mux) (ananta_mux_state{state="announcing"})) or vector(0)) < 2
          and on () max(ananta_up) == 1
        for: 30s
        labels: { severity: page }
        annotations:
          summary: "{{ $value }} Ananta muxes announce VIPs"
          description: >-
            One mux has no redundancy, and without any the VIPs are unreachable. `anantactl status` says what is wrong with the others.

      - alert: AnantaFailStatic
        expr: max(ananta_manager_fail_static) == 1
        for: 15s
        labels: { severity: page }
        annotations:
          summary: Too many hosts are disconnected, so Ananta no longer marks them as gone
          description: >-
            The agents of most hosts are not connected to the managers. Each mux avoids only the hosts that it cannot reach.
            `anantactl host list` says which; if they are up, look at the network between hosts and managers.

      # An issuer's certificates are short-lived, but it renews them before they are due.
      - alert: AnantaCertificateEndsNow
        expr: >-
          min by (manager, mux, host) (ananta_manager_certificate_left_seconds or ananta_mux_certificate_left_seconds
          or ananta_host_certificate_left_seconds) < 2 * 86400
          and max by (manager, mux, host) (ananta_manager_certificate_due or ananta_mux_certificate_due or ananta_host_certificate_due) == 1
        labels: { severity: page }
        annotations:
          summary: >-
            The certificate of
            {{ if $labels.manager }}manager {{ $labels.manager }}{{ else if $labels.mux }}mux {{ $labels.mux }}{{ else }}host {{ $labels.host }}{{ end }}
            expires within two days
          description: >-
            After that the program cannot connect. Issue a new one with `anantactl pki issue`; the program loads it without a restart.

  - name: ananta-ticket
    rules:
      - alert: AnantaManagerDown
        expr: max by (manager) (ananta_manager_up) == 0
        for: 1m
        labels: { severity: ticket }
        annotations:
          summary: Ananta manager {{ $labels.manager }} does not answer
          description: >-
            The cluster works while a majority of the managers is up. `anantactl cluster status` shows all;
            `anantactl events --object "manager {{ $labels.manager }}"` says since when.

      - alert: AnantaMuxDown
        expr: max by (mux) (ananta_mux_up) == 0
        for: 1m
        labels: { severity: ticket }
        annotations:
          summary: Ananta mux {{ $labels.mux }} does not answer the managers
          description: "`anantactl events --object {{ $labels.mux }}` says since when and why."

      - alert: AnantaHostDown
        expr: max by (host) (ananta_host_up) == 0
        for: 1m
        labels: { severity: ticket }
        annotations:
          summary: The agent of host {{ $labels.host }} does not answer the managers
          description: "`anantactl events --object {{ $labels.host }}` says since when and why."

      - alert: AnantaMuxTrouble
        expr: max by (mux, trouble) (ananta_mux_trouble{trouble!~"path-lossy|gateway-drained"}) > 0
        for: 15s
        labels: { severity: ticket }
        annotations:
          summary: "Ananta mux {{ $labels.mux }}: {{ $labels.trouble }}"
          description: "`anantactl mux show {{ $labels.mux }}` has the details, and `anantactl doctor` suggests a repair."

      - alert: AnantaHostTrouble
        expr: max by (host, trouble) (ananta_host_trouble{trouble!~"snat-exhausted|gateway-drained"}) > 0
        for: 15s
        labels: { severity: ticket }
        annotations:
          summary: "Host {{ $labels.host }}: {{ $labels.trouble }}"
          description: "`anantactl host show {{ $labels.host }}` has the details, and `anantactl doctor` suggests a repair."

      - alert: AnantaHostsSilent
        expr: max(ananta_manager_hosts_silent) > 0
        for: 15s
        labels: { severity: ticket }
        annotations:
          summary: "{{ $value }} hosts are reached by neither managers nor muxes"
          description: "`anantactl host list` says which. Their backends get no new connections."

      - alert: AnantaPathLossy
        expr: >-
          max by (mux) (ananta_mux_trouble{trouble="path-lossy"}) > 0
          unless on (mux) ananta_mux_trouble{trouble="packets-too-big"}
        labels: { severity: ticket }
        annotations:
          summary: Ananta mux {{ $labels.mux }} has packet loss to {{ $value }} hosts
          description: "`anantactl status` says whether a host or the mux is at fault. Check its load, NIC, cable and switch port, or drain it."

      - alert: AnantaPathBroken
        expr: max by (mux) (ananta_mux_hosts_small_only + ananta_mux_hosts_host_only) > 0
        for: 15s
        labels: { severity: ticket }
        annotations:
          summary: Packets of Ananta mux {{ $labels.mux }} are lost on the way to {{ $value }} hosts
          description: >-
            Large packets, or those to VMs, do not arrive. `anantactl mux show {{ $labels.mux }}` names the hosts, `anantactl doctor` the repair.

      - alert: AnantaMuxLags
        expr: max by (mux) (ananta_mux_lag) > 0
        for: 3m
        labels: { severity: ticket }
        annotations:
          summary: Ananta mux {{ $labels.mux }} does not apply changes
          description: "`anantactl mux show {{ $labels.mux }}` and `anantactl events --object {{ $labels.mux }}` say why."

      - alert: AnantaMuxOverloaded
        expr: max by (mux) (ananta_mux_overloaded) == 1
        for: 30s
        labels: { severity: ticket }
        annotations:
          summary: Ananta mux {{ $labels.mux }} is overloaded
          description: >-
            Packets of VIPs above their fair share are dropped. `anantactl top {{ $labels.mux }}` names those VIPs.

      - alert: AnantaMuxMissesFrames
        expr: max by (mux) (rate(ananta_mux_rx_missed_total[5m])) > 0
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: Ananta mux {{ $labels.mux }} is too slow for its NIC
          description: >-
            It loses {{ $value | humanize }} frames a second. `anantactl mux show {{ $labels.mux }}` has the load of its workers; raise `workers`.

      - alert: AnantaSnatPortsRunOut
        expr: max by (vip) (ananta_vip_snat_leased_ports / (ananta_vip_snat_ports > 0)) * on (vip) group_left (name, tenant) vip:ananta_vip_info:one > 0.8
        for: 1m
        labels: { severity: ticket }
        annotations:
          summary: >-
            {{ $value | humanizePercentage }} of the ports of
            VIP {{ $labels.vip }}{{ with $labels.tenant }} ({{ with $labels.name }}{{ . }}, {{ end }}tenant {{ . }}){{ end }} are leased
          description: "`anantactl snat show {{ $labels.vip }}` lists the holders. Add a VIP to the tenant's DIPs, or lower `max_ports_per_dip`."

      - alert: AnantaSnatExhausted
        expr: max by (host) (rate(ananta_host_drops_total{reason="snat_exhausted"}[5m]) or ananta_host_trouble{trouble="snat-exhausted"}) > 0
        labels: { severity: ticket }
        annotations:
          summary: VMs on host {{ $labels.host }} cannot open connections because SNAT ports have run out
          description: "`anantactl snat show` lists each DIP's ports, and `anantactl explain DIP DESTINATION:PORT` traces a new connection."

      - alert: AnantaCongestionDrops
        expr: max by (host) (rate(ananta_host_drops_total{reason="encap_ecn"}[5m])) > 0
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: Packets to host {{ $labels.host }} are lost because a switch marks them as congested
          description: >-
            Their senders do not use ECN, which the switch cannot see. Let it drop such packets instead of marking them, or relieve it.

      - alert: AnantaFlowTableFull
        expr: max by (host) (ananta_host_flows / (ananta_host_flow_capacity > 0) or ananta_host_worker_flows / ananta_host_worker_flow_capacity) > 0.9
        for: 1m
        labels: { severity: ticket }
        annotations:
          summary: The flow table of host {{ $labels.host }} is {{ $value | humanizePercentage }} full
          description: >-
            Idle connections will be evicted early. `anantactl host show {{ $labels.host }}` has the counts; raise the agent's `max_flows`.

      - alert: AnantaSiteSplit
        expr: max(ananta_manager_rivals) > 0
        for: 1m
        labels: { severity: page }
        annotations:
          summary: The Ananta site has two histories
          description: >-
            Two groups of managers take changes independently. `anantactl status` names both, and the command that chooses one.

      - alert: AnantaManagerDiskFull
        expr: min by (manager) (ananta_manager_log_room_bytes) < 2097152
        for: 15s
        labels: { severity: ticket }
        annotations:
          summary: The disk of Ananta manager {{ $labels.manager }} is full
          description: >-
            Changes fail once most managers' disks are full. Free some space, and it recovers by itself. `anantactl cluster status` shows all.

      - alert: AnantaBackupsFailing
        expr: max by (manager) (ananta_manager_backup_failing) > 0
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: Ananta manager {{ $labels.manager }} cannot write its backups
          description: >-
            Its log has the cause, as `backup-failed`. `anantactl cluster backups` lists those that it has.

      - alert: AnantaVipAway
        expr: max by (vip) (ananta_vip_away) * on (vip) group_left (name, tenant) vip:ananta_vip_info:one > 0
        for: 30s
        labels: { severity: ticket }
        annotations:
          summary: >-
            VIP {{ $labels.vip }}{{ with $labels.tenant }} ({{ with $labels.name }}{{ . }}, {{ end }}tenant {{ . }}){{ end }}
            is black-holed or diverted
          description: "`anantactl vip show {{ $labels.vip }}` says why, and `anantactl vip restore {{ $labels.vip }}` ends it."

      - alert: AnantaManagerOverloaded
        expr: max by (queue) (rate(ananta_manager_queue_refused_total[5m])) > 0
        for: 1m
        labels: { severity: ticket }
        annotations:
          summary: "The leader of the Ananta managers refuses work: {{ $labels.queue }}"
          description: "`anantactl cluster status --verbose` shows its queues."

      - alert: AnantaCertificateEnds
        expr: >-
          min by (manager, mux, host) (ananta_manager_certificate_left_seconds or ananta_mux_certificate_left_seconds
          or ananta_host_certificate_left_seconds) < 14 * 86400
          and max by (manager, mux, host) (ananta_manager_certificate_due or ananta_mux_certificate_due or ananta_host_certificate_due) == 1
        labels: { severity: ticket }
        annotations:
          summary: >-
            The certificate of
            {{ if $labels.manager }}manager {{ $labels.manager }}{{ else if $labels.mux }}mux {{ $labels.mux }}{{ else }}host {{ $labels.host }}{{ end }}
            expires within {{ $value | humanizeDuration }}
          description: Issue a new one with `anantactl pki issue`. With an issuer, `anantactl events` says why the renewal fails.

      - alert: AnantaCertificateRefused
        expr: max by (manager) (rate(ananta_manager_refused_certificate_total[5m])) > 0
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: Connections with an invalid certificate are being rejected
          description: "`anantactl events` names where they come from and what is wrong with the certificate."
