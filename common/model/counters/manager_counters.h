// What a manager counts and measures, each with a sentence for `anantactl metrics`. A row without the sentence does not compile; a
// counter without a row fails test_cli_metrics. X(name, type, help)
#pragma once

// clang-format off
// Of the SNAT service (manager/io/snat_stats.h); their names begin with "snat_".
#define MANAGER_SNAT_COUNTERS(X) \
	X(requests, COUNTER, "Port requests received from agents, including retries.") \
	X(granted, COUNTER, "Requests for ports that were granted.") \
	X(granted_ports, COUNTER, "Ports leased on request.") \
	X(repeated, COUNTER, "Duplicates of port requests that were already served.") \
	X(refused_at_limit, COUNTER, "Requests for ports refused because the DIP was at its limit.") \
	X(refused_pool_empty, COUNTER, "Requests for ports refused because the VIPs had none left.") \
	X(refused_too_many_runs, COUNTER, "Requests for ports refused because the site was at its limit of lease runs.") \
	X(refused_not_configured, COUNTER, "Requests for ports refused because no VIP lists the DIP for SNAT.") \
	X(refused_queue_full, COUNTER, "Requests for ports refused because too many were waiting.") \
	X(refused_foreign, COUNTER, "Requests for ports refused because the DIP was not attached on the agent's host.") \
	X(failed, COUNTER, "Requests for ports that were lost in a change of leader, or that Raft rejected.") \
	X(returned, COUNTER, "Leases returned by agents.") \
	X(revoked, COUNTER, "DIPs that lost their leases because their host was gone for too long.") \
	X(batches, COUNTER, "Raft entries with operations on leases.") \
	X(batch_ops, COUNTER, "Operations on leases in Raft entries.") \
	X(batch_ops_max, GAUGE, "Most operations on leases in one Raft entry.") \
	X(answers, COUNTER, "Answers to requests for ports.") \
	X(fences, COUNTER, "Times that a mux was fenced because it did not acknowledge leases.")

#define MANAGER_OTHER_COUNTERS(X) \
	X(snat_commit_p50_us, GAUGE, "Time from a request for ports until it was committed, median of the last 10 to 20 s.") \
	X(snat_commit_p99_us, GAUGE, "Time from a request for ports until it was committed, 99th percentile of the last 10 to 20 s.") \
	X(snat_answer_p50_us, GAUGE, "Time from a request for ports until its answer, median of the last 10 to 20 s.") \
	X(snat_answer_p99_us, GAUGE, "Time from a request for ports until its answer, 99th percentile of the last 10 to 20 s.") \
	X(snat_waiting, GAUGE, "Queued requests for ports.") \
	X(muxes_fenced, GAUGE, "Muxes that are fenced.") \
	X(lease_version, GAUGE, "Version of the leases.") \
	X(lease_runs, GAUGE, "Lease runs in the site. The limit is 4,000,000.") \
	X(lease_floor, GAUGE, "Version of the leases that every live mux has acknowledged.") \
	X(dips_unhealthy, GAUGE, "Endpoints' backends that are marked as unhealthy.") \
	X(used_vips, GAUGE, "VIPs that count towards the site's limit.") \
	X(used_dips, GAUGE, "DIPs that count towards the site's limit.") \
	X(used_networks, GAUGE, "Private networks that count towards the site's limit.") \
	X(used_groups, GAUGE, "Security groups that count towards the site's limit.") \
	X(used_access_entries, GAUGE, "Prefixes of access lists that count towards the site's limit.") \
	X(used_document_bytes, GAUGE, "Bytes of documents that count towards the site's limit.") \
	X(dips_stopped, GAUGE, "Addresses of stopped VMs.") \
	X(dips_disowned, GAUGE, "Pairs of a VIP and a DIP, present or draining, whose DIP has another owner.") \
	X(ports_closed, GAUGE, "DIPs whose port is closed on its host.") \
	X(hosts_gone, GAUGE, "Hosts that are marked as gone.") \
	X(hosts_silent, GAUGE, "Hosts that are marked as gone and that no mux is known to reach.") \
	X(hosts_dead, GAUGE, "Silent hosts whose connections have been given up.") \
	X(agent_updates, COUNTER, "Updates sent to agents, snapshots included.") \
	X(agent_snapshots, COUNTER, "Snapshots sent to agents.") \
	X(agent_bookmarks, COUNTER, "Pings that announced a new version to an agent that it does not affect.") \
	X(resting_blocks, GAUGE, "Blocks of removed subnets that wait until every host and mux has heard of that.") \
	X(resting_locators, GAUGE, "Freed locators that wait until every host and mux has heard of that.") \
	X(routed_members, GAUGE, "Members that have a route of their own although networks.locators is on.") \
	X(address_audience, GAUGE, "Hosts that are told of each new DIP, because snat.never lacks the DIPs' network.") \
	X(agents_behind, GAUGE, "Connected agents whose update is queued or not acknowledged.") \
	X(path_asks, COUNTER, "Queries to muxes about the reachability of hosts.") \
	X(path_reports, COUNTER, "Reports from muxes about the reachability of hosts.") \
	X(hosts_away, GAUGE, "Hosts whose agent is not connected.") \
	X(fail_static, GAUGE, "1 while no host is marked as gone because too many are not connected.") \
	X(health_reports, COUNTER, "Reports of probe results received from agents.") \
	X(health_results_dropped, COUNTER, "Probe results that were not kept because there were too many.") \
	X(owner_reports, COUNTER, "Reports of moved flows that were proposed, to shorten a history.") \
	X(marks_proposed, COUNTER, "Marks of unhealthy backends and gone hosts that were set or removed.") \
	X(marks_failed, COUNTER, "Commands with health marks that failed and were retried.") \
	X(events, COUNTER, "Events of the site.") \
	X(events_dropped, COUNTER, "Events dropped because their queue was full.") \
	X(config_version, GAUGE, "Version of the state at which a VIP or the settings last changed.") \
	X(versions_bytes, GAUGE, "Memory taken by earlier versions of VIPs.") \
	X(query_pages, COUNTER, "Pages of query results produced.") \
	X(query_objects, COUNTER, "Objects sent in pages of query results.") \
	X(queries_whole, COUNTER, "Requests for all objects at once.") \
	X(nodes_asked, COUNTER, "Status requests sent to muxes and hosts on behalf of clients.") \
	X(status_reports, COUNTER, "Unsolicited status reports from hosts.") \
	X(status_links, GAUGE, "Muxes and agents that have no leader, and give their status to this manager.") \
	X(standby_links, GAUGE, "Idle connections of muxes and agents, which this manager invites if it comes to lead.") \
	X(invitations, COUNTER, "Muxes and agents that this manager invited on their standby links when it came to lead.") \
	X(mux_rounds, COUNTER, "Rounds in which the leader sent updates to muxes.") \
	X(mux_deltas_sent, COUNTER, "Deltas sent to muxes.") \
	X(mux_deltas_made, COUNTER, "Deltas made for muxes. All muxes that hold the same versions share one.") \
	X(longest_mux_round_us, GAUGE, "The most CPU time that one loop iteration has spent on updates to muxes.") \
	X(transactions_staged, GAUGE, "Transactions that are being uploaded, or wait for their commit.") \
	X(waits, GAUGE, "Clients that wait for muxes and agents to acknowledge a version.") \
	X(nodes_cut_off, COUNTER, "Connections closed because a mux or agent sent too much.") \
	X(key_signing, GAUGE, "Number of the key with which muxes and agents sign.") \
	X(key_steps_left, GAUGE, "Steps left in the requested key rotation.") \
	X(leadership_proofs, COUNTER, "Read barriers: commits that confirmed the manager's leadership.") \
	X(leadership_doubts, COUNTER, "Times that the manager held back all messages until it had confirmed its leadership.") \
	X(refused_as_stale, COUNTER, "Messages that muxes and agents refused because they had heard of a newer leader.") \
	X(log_last_index, GAUGE, "Index of the last entry in the manager's Raft log.") \
	X(log_last_term, GAUGE, "Term of the last entry in the manager's Raft log.") \
	X(disk_free_bytes, GAUGE, "Free space on the disk that holds the Raft log.") \
	X(backup_age_us, GAUGE, "Age of the manager's newest backup of this site. Absent while it has none.") \
	X(backup_failing, GAUGE, "1 while the manager cannot write its backups.") \
	X(backups_bytes, GAUGE, "Size of all backups that the manager keeps.") \
	X(data_lost, GAUGE, "1 if the manager has lost its data, and waits for a repair.") \
	X(rivals, GAUGE, "Managers of this site that run apart from this manager's site.") \
	X(log_room_bytes, GAUGE, "Disk space preallocated for the Raft log. Below 2 MiB, the disk counts as full.") \
	X(raft_snapshots, COUNTER, "Raft snapshots started.") \
	X(raft_snapshots_received, COUNTER, "Snapshots that the manager got from the leader, because it was too far behind.") \
	X(descriptors_missing, GAUGE, "By how much the limit of open files is too low for the site's muxes and agents.") \
	X(longest_turn_us, GAUGE, "The longest iteration of the manager's event loop since its start, in CPU time. Raft waits that long.") \
	X(longest_work_us, GAUGE, "The longest time since its start for which large changes made requests wait.") \
	X(streams, COUNTER, "Answers that hold the whole state: snapshots for muxes, queries of all objects, backups and digests.") \
	X(streams_active, GAUGE, "Answers with the whole state that are being made or sent.") \
	X(streams_waiting, GAUGE, "Answers with the whole state that wait for others to end.") \
	X(streams_stalled, COUNTER, "Connections closed because they stopped reading the whole state for 60 s.") \
	X(walls_infrastructure_open, GAUGE, "1 while VMs may begin connections to managers, muxes, hosts and gateways.") \
	X(ownership_open, GAUGE, "1 while a host may attach any DIP, and all hosts share their keys.") \
	X(refused_revoked, COUNTER, "Connections refused or closed because their certificate was revoked, or their node, issuer or CA was removed.") \
	X(revocations_former_site, GAUGE, \
	  "The low 32 bits of the ID of an earlier site whose revocations the manager has kept, or 0.") \
	X(refused_replicas, COUNTER, "Connections at the Raft port refused or closed because the peer is not a current manager.") \
	X(authority_days, GAUGE, "Days until the first CA expires, including the issuer.") \
	X(certificate_unusable, GAUGE, "1 while its new certificate files are unusable, and it keeps the old ones.") \
	X(authority_due, GAUGE, "1 while a CA is about to expire.") \
	X(access_tokens, GAUGE, "Access tokens, sessions and sign-in codes in the state.") \
	X(access_admitted, COUNTER, "Requests from gateways with a valid access token.") \
	X(access_refused, COUNTER, "Requests from gateways with an unknown, revoked or expired access token.") \
	X(access_throttled, COUNTER, "Requests from gateways that were refused because their caller had used up its share.") \
	X(tokens, GAUGE, "Tokens in the state, including spent ones that are not deleted yet.") \
	X(joins_admitted, COUNTER, "Joins that this manager has answered with certificates.") \
	X(joins_refused, COUNTER, "Joins that this manager has refused.") \
	X(joins_dropped, COUNTER, "Connections for joining that were closed without an answer: too slow, too many, or with another request.") \
	X(certificates_issued, COUNTER, "Certificates that this manager has signed with its issuer.") \
	X(certificates_not_renewed, COUNTER, "Failed certificate renewals.") \
	X(issuer_generation, GAUGE, "A number that rises with each change of the issuers that this manager accepts.") \
	X(issuer_renewal_days, GAUGE, "Days left when the issuer renews a certificate. 0 without an issuer.") \
	X(issuer_replacing, GAUGE, "1 while the issuer is being replaced, and the old one is still accepted.") \
	X(usage_rows, COUNTER, "Rows of usage that this manager has stored and acknowledged as the leader.") \
	X(usage_reports_refused, COUNTER, "Usage reports that a full queue or disk has delayed.") \
	X(audit_records, COUNTER, "Audit records written.") \
	X(audit_span_us, GAUGE, "How long the audit record lasts once it has filled audit.max_mb. 0 while it has room.") \
	X(archive_lines, COUNTER, "Events and changes of ports' holders that were written to the archive.") \
	X(archive_lost, COUNTER, "Events and changes of ports' holders that could not be written to the archive.") \
	X(audit_lost, COUNTER, "Audit records that could not be written.") \
	X(audit_not_exported, COUNTER, "Audit records that could not be appended to audit.file.") \
	X(muxes_unguarded, GAUGE, "Always 0, since agents guard the link-local sources of every mux.") \
	X(walls_dips_open, GAUGE, "1 while access lists do not apply to packets sent directly to a DIP.") \
	X(open_vms, GAUGE, "VMs of tenants that have no security groups, and admit everybody.") \
	X(compatibility, GAUGE, "Always 0, since all sites behave alike.") \
	X(schema, GAUGE, "Schema of the state, which says what managers may write.") \
	X(schema_known, GAUGE, "Newest schema that the manager knows.") \
	X(schema_known_by_nodes, GAUGE, "Newest schema that all connected muxes and agents support.") \
	X(certificate_days, GAUGE, "Time until the program's certificate expires.") \
	X(clock_us, GAUGE, "The program's clock, as Unix time.") \
	X(steady_clock_us, GAUGE, "The machine's clock without the jumps that the manager ignores, as Unix time.") \
	X(site_time_us, GAUGE, "The time by which the manager signs and expires things, as Unix time.") \
	X(state_ahead_us, GAUGE, "How far the date of the last change lies in the future, because a wrong clock was once believed.") \
	X(clock_jumps, COUNTER, "Jumps of the machine's clock by two seconds or more.") \
	X(certificate_due, GAUGE, "1 when the program's certificate expires within two weeks, or within a third of its validity if that is shorter.") \
	X(newer_nodes, GAUGE, "Muxes and agents that the leader refuses because they hold changes that it lacks.") \
	X(foreign_nodes, GAUGE, "Muxes and agents that the leader refuses because they hold the state of another site.") \
	X(restore_needed, GAUGE, "1 when most nodes hold the state of another site, because the managers have lost their data.") \
	X(refused_full, COUNTER, "Connections refused because there were too many.") \
	X(connections_waited, COUNTER, "Connections that waited over 100 ms for their TLS handshake.") \
	X(connections_turned_away, COUNTER, "Connections turned away because this manager is not the leader.") \
	X(connections_left, COUNTER, "Connections that the client closed while they waited for their handshake.") \
	X(handshakes, COUNTER, "TLS handshakes begun with muxes, agents and operators.") \
	X(handshakes_limited, COUNTER, "Connections that had to wait because too many handshakes from their address had failed or were unfinished.") \
	X(accept_pauses, COUNTER, "Times that the manager stopped accepting connections for 100 ms, because it ran out of memory or file descriptors.") \
	X(refused_readers, COUNTER, "Connections of operators, viewers and managers refused because there were too many.") \
	X(refused_certificate, COUNTER, "Connections refused because of a certificate.") \
	X(refused_no_tls, COUNTER, "Connections refused because they did not speak TLS 1.3 or ended during the handshake.") \
	X(refused_slow, COUNTER, "Connections refused because their handshake took too long.") \
	X(refused_frame, COUNTER, "Connections closed because of a message that was too long or malformed.") \
	X(refused_role, COUNTER, "Messages refused because the certificate's role does not allow them.") \
	X(endpoints_failing, GAUGE, "Endpoints whose clients fail, and VIPs whose limits cut connections.") \
	X(outliers_ejected, GAUGE, "Backends that get no new connections because they have failed all their clients.") \
	X(outlier_ejections, COUNTER, "Times that this leader has ejected such a backend.") \
	X(failure_reports, COUNTER, "Reports of failing clients from agents and muxes.") \
	X(failures_dropped, COUNTER, "Reported failures that were ignored, because the DIP is not on that host or in that endpoint.") \
	X(requests_waiting, GAUGE, "Requests that wait because their client is at the limit of its share.") \
	X(requests_delayed, COUNTER, "Requests that had to wait because their client was at the limit of its share.") \
	X(dry_runs, COUNTER, "Commands that the leader ran against its state and took back.") \
	X(commands_denied_early, COUNTER, "Commands denied before they took an entry of the Raft log.") \
	X(unreadable_messages, COUNTER, "Messages refused because they could not be read.") \
	X(unreadable_commands, COUNTER, "Commands refused because they could not have been read back from the Raft log.") \
	X(unreadable_updates, COUNTER, "Updates that a mux or agent refused because it could not read them.") \
	X(unreadable_snapshots, COUNTER, "Snapshots and backups refused because they could not have been read back.") \
	X(entries_passed_over, GAUGE, "Unreadable Raft entries that were skipped, according to the retained events.") \
	X(entry_passed_over_last, GAUGE, "Index of the last Raft entry that was skipped.") \
	X(queue_waiting, GAUGE, "Items in the queue.") \
	X(queue_limit, GAUGE, "Capacity of the queue.") \
	X(queue_refused, COUNTER, "Items refused because the queue was full.")
// clang-format on
