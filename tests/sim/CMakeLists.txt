# The simulator: the real cores in a world of its own (docs/internals/simulator.md).
# Of agent_io only snat_control.c and hostagent/io/loader/steered.c are linked, with the simulator as its data plane.
add_library(sim STATIC agent_snat.c churn.c client.c explained.c failover.c filters.c host.c inner.c leader.c links.c locators.c machine.c managers.c migrate.c mux.c
            network.c networks.c options.c overload.c packets.c queue.c report.c rivals.c server.c shared_host.c tcp.c trace.c truth.c vm.c world.c writers.c)
target_link_libraries(sim PUBLIC agent_io agent_core maglev_cache manager_core mux_core native_filters)
ananta_program(ananta-sim SOURCES main.c DEPENDS sim)
