// A blank server with systemd, as `init` and `join` see it.
#include "common/base/memory.h"
#include "common/io/os/child.h"
#include "manager/clients/cli/site/facts.h"
#include "manager/clients/cli/site/filters.h"
#include "manager/clients/cli/site/services.h"
#include "tests/pair/os/processes.h"
#include "tests/pair/programs/replace.h"

REPLACE(facts_gather, int, const struct site_request *r, struct site_facts *f, struct error *err)
{
	const struct server *s = current_process->server;
	*f = (struct site_facts){ .is_root = true,
		                      .has_systemd = true,
		                      .has_jq = true,
		                      .memory_mb = 1024,
		                      .free_disk_mb = 4096,
		                      .source = s->addrs[0] };
	(void)text_copy(f->host_name, sizeof f->host_name, s->name);
	SITE_EACH_ROLE (role, JOIN_ALL_ROLES)
		f->roles[role].is_installed = true;
	f->network.n_addresses = 2;
	f->network.addresses = memory_array(2, sizeof *f->network.addresses);
	for (int is_ip6 = 0; is_ip6 < 2; is_ip6++) {
		const struct ip_prefix prefix = { s->addrs[is_ip6], is_ip6 ? 64 : 24 };
		f->network.addresses[is_ip6] = (struct machine_address){ "eth0", prefix, .is_up = true, .is_ethernet = true };
		f->network.routes[is_ip6] = (struct default_route){ .interface = "eth0" };
	}
	return 0;
}

REPLACE(filters_test, struct filter_findings, const struct site *s)
{
	return (struct filter_findings){ 0 };
}

REPLACE(services_start, int, enum join_role role, struct error *err)
{
	static const enum program programs[] = {
		[JOIN_MANAGER] = PROGRAM_MANAGER, [JOIN_MUX] = PROGRAM_MUX, [JOIN_AGENT] = PROGRAM_AGENT
	};
	process_start_unit(process_of(current_process->server, programs[role]), 0);
	return 0;
}

// The other calls of systemctl.
REPLACE(child_run, int, const char *const *argv, size_t max_bytes, uint32_t timeout_ms, struct child_output *out,
        struct error *err)
{
	*out = (struct child_output){ .text = memory_copy("active", sizeof "active"), .n = strlen("active") };
	return 0;
}
