// Turns the arguments of vip.publish, which are the options of `vip create`, into a VIP document. It needs no cluster.
// Fuzz target: tests/fuzz/vip_line.
#pragma once

#include <jansson.h>

#include "common/model/limits.h"
#include "common/model/typed_port.h"
#include "common/model/vip.h"
#include "manager/clients/documents/network_json.h"

struct line_server {
	char name[3 * NAME_BYTES]; // of a server or VM, as typed; "": the address was given
	struct ip_addr addr; // if a name was given, the caller resolves it
	uint16_t port; // 0: the endpoint's target
	bool is_for_snat; // it is an item of "snat", and not of "to"
	bool is_backup; // likewise of "backup"
	uint8_t priority; // with "ordered"; else 0
};

struct vip_line {
	json_t *document; // without DIPs. It has "tenant", "pool", "vip" and "private" only if they were given
	struct network_name network; // empty if none was given
	struct ip_addr vip; // of "address", or unspecified
	bool has_targets;
	json_t *backup_probe; // NULL: none was given
	uint16_t targets[LIMIT_ENDPOINTS_PER_VIP]; // the servers' port for each endpoint; 0: the endpoint's own
	uint32_t n_servers; // at least 1
	struct line_server *servers; // those of "to" and "backup", and then those of "snat"
};

// Parses the arguments of vip.publish into *line. An ERR_INVALID or ERR_LIMIT names the argument at fault. The caller
// calls vip_line_fini even after a failure.
NODISCARD int vip_line_parse(struct vip_line *line, const json_t *args, struct error *err);
void vip_line_fini(struct vip_line *line);

// Returns the document of an endpoint with these ports, without its backends.
json_t *vip_line_make_endpoint(const struct typed_ports *typed, bool as_is);

// Adds the servers to the document's endpoints and to its "snat" list. All servers must have addresses by now. Returns
// ERR_INVALID if a backend is also a backup, or if its ports seem meant for several endpoints.
NODISCARD int vip_line_add_dips(struct vip_line *line, struct error *err);

// Returns the name of the argument that listed this server.
static inline const char *line_server_argument(const struct line_server *s)
{
	if (s->is_backup)
		return "backup";
	return s->is_for_snat ? "snat" : "to";
}
