pkg_check_modules(BPF REQUIRED IMPORTED_TARGET GLOBAL libbpf>=1.0)

ananta_library(bpf_inspect SOURCES inspect.c DEPENDS base)
ananta_library(bpf_loader SOURCES address_sets.c border.c arena_chunks.c clean_up.c hook_watch.c hop_watch.c kernel_test.c link_choice.c link_routes.c
  other_links.c overlaps.c link_setup.c mac_peers.c pool_links.c second_pass.c
  reply_tables.c route_choice.c shared_uplink.c filter_set.c tcx.c unread_reports.c xdp.c DEPENDS cache io bpf_inspect PkgConfig::BPF)
