# The rows of the real operations link the event loop.
ananta_test(gateway-request VIRTUAL SOURCES test_request.c DEPENDS gateway_config gateway_request)
ananta_test(gateway-sharing PURE SOURCES test_sharing.c DEPENDS gateway)
ananta_test(error-reasons VIRTUAL SOURCES test_reasons.c DEPENDS gateway_request manager_cli)
ananta_test(gateway-sign-on VIRTUAL SOURCES test_sign_on.c DEPENDS gateway_config gateway_request)
ananta_test(gateway-input-limit VIRTUAL SOURCES test_input_limit.c DEPENDS test_cluster)
ananta_test(gateway-upkeep VIRTUAL SOURCES upkeep/test_upkeep.c DEPENDS gateway test_cluster test_ctl)
