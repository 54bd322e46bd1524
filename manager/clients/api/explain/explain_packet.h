// Makes the packet to trace from the arguments of explain.show, and chooses the protocol and ports that they leave out.
#pragma once

#include "manager/clients/api/base/operation.h"
#include "manager/clients/api/explain/explain_trace.h"

// Fills the trace up to `vip`. Its state is call->state.
NODISCARD int explain_packet_read(struct api_call *call, const json_t *args, struct explain_trace *t);

// ADDRESS, ADDRESS:PORT or [ADDRESS]:PORT. Port 0 means none. ERR_INVALID.
NODISCARD int explain_place_parse(const char *text, struct ip_addr *ret_addr, uint16_t *ret_port, struct error *err);
const char *explain_place_format(const struct ip_addr *addr, uint16_t port, char buf[IP_ENDPOINT_TEXT_BYTES]);
