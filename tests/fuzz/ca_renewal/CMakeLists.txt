ananta_fuzz_target(ca-renewal SOURCES fuzz_ca_renewal.c DEPENDS tls)
