ananta_fuzz_target(address-nat SOURCES fuzz_address_nat.c DEPENDS packet)
