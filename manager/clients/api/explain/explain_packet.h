// Makes the packet to trace from the arguments of explain.show, and chooses the protocol and ports that they leave out.
#pragma once

#include "manager/clients/api/base/operation.h"
#include "manager/clients/api/explain/explain_trace.h"

// Reads the packet to trace from the arguments, and fills the members of *t up to `vip`. The trace uses call->state as
// its state.
NODISCARD int explain_packet_read(struct api_call *call, const json_t *args, struct explain_trace *t);

// Parses ADDRESS, ADDRESS:PORT or [ADDRESS]:PORT. *ret_port is 0 if the text has no port. Returns ERR_INVALID if the
// text is malformed.
NODISCARD int explain_place_parse(const char *text, struct ip_addr *ret_addr, uint16_t *ret_port, struct error *err);
// Formats an address with its port, or alone if the port is 0. Returns buf.
const char *explain_place_format(const struct ip_addr *addr, uint16_t port, char buf[IP_ENDPOINT_TEXT_BYTES]);
