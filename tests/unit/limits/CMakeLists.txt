ananta_test(stated-limits PURE SOURCES test_stated_limits.c DEPENDS agent_io mux_io manager_io manager_cli)
