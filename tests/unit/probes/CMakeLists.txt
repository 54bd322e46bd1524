ananta_test(probe-messages PURE SOURCES test_probe_messages.c DEPENDS agent_core test_vips)
ananta_test(probe-stream PURE SOURCES test_probe_stream.c DEPENDS probe_stream test_pki test_vips)
