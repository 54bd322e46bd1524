ananta_test(sim-queue PURE SOURCES test_queue.c DEPENDS sim)
ananta_test(sim-tcp PURE SOURCES test_tcp.c DEPENDS sim)
ananta_test(sim-options PURE SOURCES test_options.c DEPENDS sim)
ananta_test(sim-servers PURE SOURCES test_servers.c DEPENDS sim)
