ananta_fuzz_target(mux-filters SOURCES fuzz_mux_filters.c steps.c DEPENDS mux_rig)
ananta_fuzz_target(agent-filters SOURCES fuzz_agent_filters.c steps.c DEPENDS agent_rig)
ananta_fuzz_target(mac-forwarding SOURCES fuzz_mac_forwarding.c steps.c DEPENDS cache_rig)
