#include "manager/clients/api/status/prefix_findings.h"

#include <inttypes.h>

#include "common/base/scope.h"
#include "common/model/value_text.h"

int evaluate_prefix_usage(const struct status_facts *facts, struct findings *f)
{
	for (const struct prefix_usage *u = facts->full_prefixes; u < facts->full_prefixes + facts->n_full_prefixes; u++) {
		char object[sizeof f->items->object];
		char command[sizeof f->items->command];
		text_format(object, sizeof object, "host %s", u->host);
		text_format(command, sizeof command, "host show %s", u->host);
		TRY(findings_add(f, FAULT_PREFIX_FULL, 0, object, command,
		                 "its prefix %s has %" PRIu64 " of %" PRIu64 " addresses left for new VMs",
		                 IP_PREFIX_TEXT(&u->prefix), u->n_addrs - u->n_used, u->n_addrs));
	}
	return 0;
}
