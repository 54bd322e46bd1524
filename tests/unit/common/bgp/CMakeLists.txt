ananta_test(mux-routes REAL SOURCES test_routes.c ../dpdk/netns.c DEPENDS bgp test_vips)
ananta_test(mux-bird VIRTUAL SOURCES test_bird.c DEPENDS mux_io Threads::Threads)
ananta_test(mux-session-watch VIRTUAL SOURCES test_session_watch.c DEPENDS mux_io)
