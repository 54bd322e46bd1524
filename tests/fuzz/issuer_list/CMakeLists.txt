ananta_fuzz_target(issuer-list SOURCES fuzz_issuer_list.c DEPENDS tls)
