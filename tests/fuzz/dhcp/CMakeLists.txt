ananta_fuzz_target(dhcp SOURCES fuzz_dhcp.c DEPENDS packet test_support)
