#include "manager/clients/cli/site/second_family.h"

#include "common/base/scope.h"
#include "common/io/json/json_reader.h"
#include "common/model/value_text.h"
#include "common/tls/credentials.h"
#include "manager/clients/cli/site/choice.h"

enum { NODES = 1 << JOIN_MUX | 1 << JOIN_AGENT, FILE_BYTES = 1 << 16 };

bool second_family_is_added(const struct site_facts *f, const struct site *next)
{
	const bool had_both = f->site.addresses[0].is_set && f->site.addresses[1].is_set;
	bool is_member = false;
	SITE_EACH_ROLE (role, f->site.roles & ~f->site.pending)
		is_member |= f->roles[role].has_certificate;
	return is_member && !had_both && next->addresses[0].is_set && next->addresses[1].is_set;
}

static int find_shared_address(const struct site_facts *f, const struct site *s, const struct ip_addr *addr,
                               struct ip_prefix *ret_address, struct error *err)
{
	const struct machine_address *a = choice_find_address(&f->network, s->interface, addr);
	if (a == nullptr)
		return error_set(err, ERR_INVALID,
		                 "--address: %s does not have %s; give an address that the machine has already", s->interface,
		                 IP_ADDR_TEXT(addr));
	if (a->is_fleeting)
		return error_set(err, ERR_INVALID, "--address: %s is temporary or deprecated; give a stable one",
		                 IP_ADDR_TEXT(addr));
	*ret_address = a->prefix;
	return 0;
}

// A pod's addresses are those of its node, and are not chosen by an operator.
int second_family_choose(const struct site_request *r, const struct site_facts *f, struct site *s, struct error *err)
{
	const bool is_ip6 = s->addresses[0].is_set;
	struct ip_prefix address = r->fabric.addresses[is_ip6].prefix;
	if (s->addresses[is_ip6].is_set || ip_addr_is_unspecified(&r->addresses[is_ip6]) || f->is_pod)
		return 0;
	const bool adds_bird = r->fabric.as != 0 && s->bird_roles == 0;
	const bool adds_role = (r->roles & ~s->roles) != 0 || s->pending != 0 || f->cluster.is_removed;
	if (s->stage != SITE_MEMBER || adds_role || adds_bird)
		return error_set(err, ERR_INVALID, "--address: add %s in a run of its own, which adds no role and no BGP",
		                 IP_ADDR_TEXT(&r->addresses[is_ip6]));
	if (site_is_dedicated(s) && r->fabric.n_uplinks == 0)
		return error_set(err, ERR_INVALID, "--address: repeat --uplink and the other options, with a --gateway for %s",
		                 IP_ADDR_TEXT(&r->addresses[is_ip6]));
	if (!site_is_dedicated(s))
		TRY(find_shared_address(f, s, &r->addresses[is_ip6], &address, err));
	s->addresses[is_ip6] = (struct optional_prefix){ address, true };
	s->is_gateway_on_ip6 = !is_ip6 && join_roles_have(s->roles, JOIN_GATEWAY);
	return 0;
}

// The programs restart one by one, as in an upgrade, and so keep their connections.
void second_family_plan(const struct site_facts *f, struct site_plan *p)
{
	if (!second_family_is_added(f, &p->site))
		return;
	const char *address = IP_ADDR_TEXT(&p->site.addresses[f->site.addresses[0].is_set].prefix.addr);
	if ((p->site.roles & NODES) != 0)
		site_plan_add(p, STEP_ADDRESSES, 0, "tell the managers that this machine also has %s", address);
	SITE_EACH_ROLE (role, p->site.roles & NODES) {
		site_plan_add(p, STEP_CONFIG, 1u << role, "update %s", site_roles[role].config);
		site_plan_add(p, STEP_RESTART, 1u << role, "restart %s.service", site_roles[role].program);
		site_plan_add(p, STEP_WAIT, 1u << role, "wait until the %s serves", site_roles[role].name);
	}
	site_plan_add(p, STEP_CLAIM, 0, "record %s in " SITE_DIR "/" SITE_RECORD, address);
}

void second_family_configure(const struct site_facts *f, const struct site *next, json_t *config)
{
	if (!second_family_is_added(f, next))
		return;
	json_object_set_new(config, "address", json_string(IP_PREFIX_TEXT(&next->addresses[0].prefix)));
	json_object_set_new(config, "address6", json_string(IP_PREFIX_TEXT(&next->addresses[1].prefix)));
}

int second_family_write(const struct site_facts *f, const struct site *next, enum join_role role, struct error *err)
{
	char text[FILE_BYTES] = "";
	const char *path = site_roles[role].config;
	json_auto_t *config = nullptr;
	TRY(json_read_file(path, FILE_BYTES, &config, err));
	second_family_configure(f, next, config);
	const size_t n = json_dumpb(config, text, sizeof text - 2, JSON_INDENT(2));
	if (n == 0 || n > sizeof text - 2)
		return error_set(err, ERR_INVALID, "%s: its content cannot be written as JSON", path);
	text[n] = '\n';
	const bool may_have_password = json_given(config, "bgp") != nullptr;
	return credentials_write_text(SITE_DIR, basename(path), text, may_have_password, err);
}
