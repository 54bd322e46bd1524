// Turns the options of `vip create` into a VIP document. It needs no cluster. Fuzz target: tests/fuzz/vip_line.
#pragma once

#include <jansson.h>

#include "common/model/limits.h"
#include "common/model/vip.h"
#include "manager/cli/shell/options.h"

struct line_server {
	char name[NAME_BYTES]; // of a server or VM; "": the address was given
	struct ip_addr addr; // the caller finds that of a name
	uint16_t port; // 0: the endpoint's target
};

struct vip_line {
	json_t *
		document; // its endpoints have no DIPs, and it has "tenant", "pool", "vip" and "private" only if they were given
	struct ip_addr vip; // of --address, or unspecified
	uint16_t targets[LIMIT_ENDPOINTS_PER_VIP]; // the servers' port for each endpoint; 0: the endpoint's own
	uint32_t n_servers;
	struct line_server servers[LIMIT_DIPS_PER_ENDPOINT];
};

// The options must have --port and --to. ERR_INVALID or ERR_LIMIT name the option. Finish the line after a failure, too.
NODISCARD int vip_line_parse(struct vip_line *line, const char *name, const struct options *o, struct error *err);
void vip_line_fini(struct vip_line *line);

// Lists the servers in each endpoint, once all have addresses.
void vip_line_add_dips(struct vip_line *line);
