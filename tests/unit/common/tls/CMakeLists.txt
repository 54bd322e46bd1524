ananta_test(tls PURE SOURCES test_tls.c DEPENDS tls test_pki)
ananta_test(credentials-check PURE SOURCES test_credentials_check.c DEPENDS tls test_pki)

# The same with the algorithms that anantactl leaves.
if(NOT ANANTA_SANITIZE)
  ananta_test(tls-alone REAL SOURCES test_tls.c DEPENDS tls test_pki)
  target_compile_definitions(test-tls-alone PRIVATE RESTRICTS_ALGORITHMS)
  ananta_link_alone(test-tls-alone)
endif()
ananta_test(server-names PURE SOURCES test_server_names.c DEPENDS tls test_pki)
ananta_test(issuer-list PURE SOURCES test_issuer_list.c DEPENDS tls test_pki)
ananta_test(ca-renewal PURE SOURCES test_ca_renewal.c DEPENDS tls)
ananta_test(base64 PURE SOURCES test_base64.c DEPENDS tls)
