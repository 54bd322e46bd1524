ananta_fuzz_target(trust SOURCES fuzz_trust.c DEPENDS manager_audit tls test_pki)
