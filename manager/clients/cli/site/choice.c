#include "manager/clients/cli/site/choice.h"

#include <ctype.h>
#include <stdcountof.h>

#include "common/model/shared_names.h"
#include "common/model/value_text.h"

static int choose_name(const char *given, const char *host_name, char *name, struct error *err)
{
	if (given != nullptr)
		return text_is_name(given) && text_copy(name, NAME_BYTES, given)
		           ? 0
		           : error_set(err, ERR_INVALID,
		                       "--name: must be 1 to 63 characters from A-Z a-z 0-9 . _ -, got \"%.70s\"", given);
	size_t n = 0;
	for (const char *c = host_name; *c != '\0' && n < NAME_BYTES - 1; c++) {
		const bool is_alnum = isalnum((unsigned char)*c) != 0;
		if (is_alnum || n > 0)
			name[n++] = (char)(is_alnum || *c == '.' || *c == '_' ? *c : '-');
	}
	name[n] = '\0';
	if (n == 0 || strcmp(host_name, "(none)") == 0 || strcmp(name, "localhost") == 0 ||
	    strncmp(name, "localhost.", 10) == 0)
		return error_set(err, ERR_INVALID, "the host name \"%.70s\" does not identify this machine; give --name NAME",
		                 host_name);
	return 0;
}

const struct machine_address *choice_find_address(const struct machine_network *n, const char *interface,
                                                  const struct ip_addr *addr)
{
	for (uint32_t i = 0; i < n->n_addresses; i++)
		if (ip_addr_equal(&n->addresses[i].prefix.addr, addr) &&
		    (interface == nullptr || strcmp(n->addresses[i].interface, interface) == 0))
			return &n->addresses[i];
	return nullptr;
}

// ---- the interface ----

static bool is_candidate(const struct machine_address *a)
{
	return !shared_is_internal_interface(a->interface) && a->is_up && a->is_ethernet && !a->is_fleeting;
}

static const char *find_only_interface(const struct machine_network *n, struct error *err)
{
	const char *found = nullptr;
	for (uint32_t i = 0; i < n->n_addresses; i++) {
		const struct machine_address *a = &n->addresses[i];
		if (!is_candidate(a))
			continue;
		if (found != nullptr && strcmp(found, a->interface) != 0) {
			error_set(err, ERR_INVALID,
			          "there is no default route, and both %s and %s have addresses; choose with --interface NAME",
			          found, a->interface);
			return nullptr;
		}
		found = a->interface;
	}
	if (found == nullptr)
		error_set(err, ERR_INVALID,
		          "no Ethernet interface is up and has an address; configure one, or give --interface NAME");
	return found;
}

static const char *choose_interface(const struct site_request *r, const struct site_facts *f, struct error *err)
{
	const struct machine_network *n = &f->network;
	const struct ip_addr *clues[] = { &r->addresses[0], &r->addresses[1], &f->source };
	if (r->interface != nullptr)
		return r->interface;
	for (size_t i = 0; i < countof(clues); i++) {
		const struct machine_address *a = choice_find_address(n, nullptr, clues[i]);
		if (a != nullptr)
			return a->interface;
	}
	for (uint32_t i = 0; r->n_ranges > 0 && i < n->n_addresses; i++)
		if (is_candidate(&n->addresses[i]) && ip_prefix_contains(&n->addresses[i].prefix, &r->ranges[0].first))
			return n->addresses[i].interface;
	for (int i = 0; i < 2; i++)
		if (n->routes[i].interface[0] != '\0')
			return n->routes[i].interface;
	return find_only_interface(n, err);
}

// ---- the addresses ----

// A whole-length prefix ranks low, because keepalived and its like add their floating addresses that way.
static int rank(const struct site_request *r, const struct site_facts *f, const struct machine_address *a)
{
	const bool is_ip6 = !ip_addr_is_v4(&a->prefix.addr);
	return 16 * ip_addr_equal(&a->prefix.addr, &f->source) +
	       8 * (r->n_ranges > 0 && ip_prefix_contains(&a->prefix, &r->ranges[0].first)) +
	       4 * ip_prefix_contains(&a->prefix, &f->network.routes[is_ip6].gateway) +
	       2 * (a->prefix.bits < (is_ip6 ? 128 : 32)) + (is_ip6 && !a->is_leased);
}

static const struct machine_address *find_best(const struct site_request *r, const struct site_facts *f,
                                               const char *interface, bool is_ip6)
{
	const struct machine_address *best = nullptr;
	for (uint32_t i = 0; i < f->network.n_addresses; i++) {
		const struct machine_address *a = &f->network.addresses[i];
		if (strcmp(a->interface, interface) == 0 && ip_addr_is_v4(&a->prefix.addr) != is_ip6 && !a->is_fleeting &&
		    (best == nullptr || rank(r, f, a) > rank(r, f, best)))
			best = a;
	}
	return best;
}

static int choose_shared(const struct site_request *r, const struct site_facts *f, struct site *s, struct error *err)
{
	const bool are_given = !ip_addr_is_unspecified(&r->addresses[0]) || !ip_addr_is_unspecified(&r->addresses[1]);
	const char *interface = choose_interface(r, f, err);
	if (interface == nullptr)
		return ERR_INVALID;
	for (int i = 0; i < 2; i++) {
		const struct machine_address *a =
			are_given ? choice_find_address(&f->network, interface, &r->addresses[i]) : find_best(r, f, interface, i);
		if (a == nullptr && !ip_addr_is_unspecified(&r->addresses[i]))
			return error_set(err, ERR_INVALID,
			                 "--address: %.40s does not have %s; give an address that the machine has already",
			                 interface, IP_ADDR_TEXT(&r->addresses[i]));
		if (a == nullptr)
			continue;
		if (a->is_fleeting)
			return error_set(err, ERR_INVALID, "--address: %s is temporary or deprecated; give a stable one",
			                 IP_ADDR_TEXT(&a->prefix.addr));
		if (!a->is_up)
			return error_set(err, ERR_INVALID, "%s is down; bring it up, or give another --interface", interface);
		s->addresses[i] = (struct optional_prefix){ a->prefix, true };
	}
	if (!s->addresses[0].is_set && !s->addresses[1].is_set)
		return error_set(err, ERR_INVALID,
		                 "there is no interface \"%.40s\" with a stable address; give the --interface that has the "
		                 "machine's address",
		                 interface);
	text_copy(s->interface, sizeof s->interface, interface);
	return 0;
}

int choice_make(const struct site_request *r, const struct site_facts *f, struct site *s, struct error *err)
{
	char name[NAME_BYTES];
	if (r->fabric.n_uplinks > 0) {
		memcpy(s->uplinks, r->fabric.uplinks, sizeof s->uplinks);
		memcpy(s->interface, r->fabric.uplinks[0], sizeof s->interface);
		memcpy(s->addresses, r->fabric.addresses, sizeof s->addresses);
	} else if (choose_shared(r, f, s, err) != 0) {
		return ERR_INVALID;
	}
	if (choose_name(r->name, f->host_name, name, err) != 0)
		return ERR_INVALID;
	if (r->tenant[0] != '\0' && !join_name_is_of(r->tenant, name))
		join_name_format(r->tenant, name, s->name);
	else
		text_copy(s->name, sizeof s->name, name);
	return 0;
}

uint16_t choice_gateway_port(const struct site_request *r, const struct site_facts *f)
{
	if (r->gateway_port != 0)
		return r->gateway_port;
	return f->site.gateway_port != 0 ? (uint16_t)f->site.gateway_port : SITE_GATEWAY_PORT;
}

// A tenant's token has put the tenant before the name that was given.
static bool is_called(const struct site *s, const char *given)
{
	char tenant[NAME_BYTES];
	char name[NAME_BYTES];
	text_format(tenant, sizeof tenant, "%.*s", (int)strcspn(s->name, "."), s->name);
	join_name_format(tenant, given, name);
	return strcmp(given, s->name) == 0 || strcmp(name, s->name) == 0;
}

// The programs follow the machine's address to another interface, and so does the record.
static bool follow_address(const struct machine_network *n, struct site *s)
{
	const struct ip_addr *own = &site_address(s, false)->addr;
	const struct machine_address *found = nullptr;
	for (const struct machine_address *a = n->addresses; a < n->addresses + n->n_addresses; a++) {
		if (!ip_addr_equal(&a->prefix.addr, own))
			continue;
		const bool is_recorded = strcmp(a->interface, s->interface) == 0;
		if (is_recorded && !a->is_port)
			return true;
		if ((is_recorded || a->is_ethernet) && (found == nullptr || found->is_port))
			found = a;
	}
	return found != nullptr && text_copy(s->interface, sizeof s->interface, found->interface);
}

int choice_confirm(const struct site_request *r, const struct site_facts *f, struct site *s, struct error *err)
{
	if (!site_is_dedicated(s) && !follow_address(&f->network, s))
		return error_set(err, ERR_CONFLICT,
		                 "%s no longer has the address %s; restore it, or run `anantactl reset` first", s->interface,
		                 IP_ADDR_TEXT(&site_address(s, false)->addr));
	bool differs = r->name != nullptr && !is_called(s, r->name);
	if (r->interface != nullptr)
		differs |= strcmp(r->interface, s->interface) != 0 && strcmp(r->interface, f->site.interface) != 0;
	for (int i = 0; i < 2; i++)
		differs |=
			!ip_addr_is_unspecified(&r->addresses[i]) && !ip_addr_equal(&r->addresses[i], &s->addresses[i].prefix.addr);
	for (int i = 0; r->fabric.n_uplinks > 0 && i < 2; i++)
		differs |= ip_prefix_compare(&r->fabric.addresses[i].prefix, &s->addresses[i].prefix) != 0;
	if (differs)
		return error_set(err, ERR_CONFLICT,
		                 "this machine is already %s, with %s on %s; to change that, run `anantactl reset` first",
		                 s->name, IP_ADDR_TEXT(&site_address(s, false)->addr), s->interface);
	return 0;
}
