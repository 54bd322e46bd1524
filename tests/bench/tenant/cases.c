#include "tests/bench/tenant/cases.h"

#include "common/base/check.h"
#include "common/base/memory.h"
#include "common/model/limits.h"
#include "tests/unit/manager/objects.h"

enum { VMS = 0, N_LISTS = 10 }; // VMS is the block of addresses in which VMs are attached

static struct message request = { .type = MESSAGE_COMMAND_REQUEST };
static uint16_t round_now; // it is a part of each address, and of each name of a group

// ---- changes ----

static struct ip_addr numbered(const char *prefix, uint32_t block, uint32_t i)
{
	struct ip_addr addr = addr_of(prefix);
	store32(addr.bytes + 8, be32_from((uint32_t)round_now << 16 | block));
	store32(addr.bytes + 12, be32_from(i + 1));
	return addr;
}

static struct ip_addr dip_at(uint32_t block, uint32_t i)
{
	return numbered("2001:db8:77::", block, i);
}

static struct ip_addr vip_at(uint32_t i)
{
	return numbered("2001:db8:5::", 0, i);
}

static void add(struct change c)
{
	CHECK(change_list_append(&request.changes, &c) == 0);
}

static void add_text(const char *text)
{
	struct change_list one = changes_of(text);
	add(one.items[0]);
	memory_free(one.items);
}

static struct vip_config *add_vip(uint32_t i)
{
	struct vip_config *vip = memory_array(1, sizeof *vip);
	CHECK(vip != NULL);
	*vip = (struct vip_config){ .vip = vip_at(i), .tenant = "shop", .drain_s = DRAIN_DEFAULT_S };
	add((struct change){ .key = object_key_of(OBJECT_VIP, vip), .vip = vip });
	return vip;
}

static void add_snat(struct vip_config *vip, uint32_t block, uint32_t n)
{
	vip->snat = snat_policy_default();
	vip->snat_dips = memory_array(n, sizeof *vip->snat_dips);
	for (; vip->n_snat_dips < n; vip->n_snat_dips++)
		vip->snat_dips[vip->n_snat_dips] = dip_at(block, vip->n_snat_dips);
}

// The endpoints divide n DIPs of the block among them.
static void add_endpoints(struct vip_config *vip, uint32_t n_endpoints, uint32_t block, uint32_t first, uint32_t n)
{
	vip->n_endpoints = n_endpoints;
	vip->endpoints = memory_array(n_endpoints, sizeof *vip->endpoints);
	for (uint32_t i = 0; i < n_endpoints; i++) {
		struct endpoint *e = &vip->endpoints[i];
		*e = (struct endpoint){ .protocol = TRAFFIC_TCP, .port = (uint16_t)(i + 1) };
		CHECK(text_format(e->name, sizeof e->name, "e%u", i));
		e->dips = memory_array(n / n_endpoints, sizeof *e->dips);
		for (; e->n_dips < n / n_endpoints; e->n_dips++)
			e->dips[e->n_dips] = (struct endpoint_dip){ .dip = dip_at(block, first++), .port = 80, .weight = 1 };
	}
}

static void delete_vips(uint32_t n)
{
	for (uint32_t i = 0; i < n; i++) {
		const struct ip_addr vip = vip_at(i);
		add((struct change){ .key = object_key_of_addr(OBJECT_VIP, &vip), .is_delete = true });
	}
}

static void add_drain(uint32_t vm, bool is_delete)
{
	const struct ip_addr dip = dip_at(VMS, vm);
	add((struct change){ .key = object_key_of_addr(OBJECT_DRAIN, &dip), .is_delete = is_delete });
}

static void add_group(uint32_t i, uint32_t n_rules, uint16_t first_port)
{
	struct security_group *g = memory_array(1, sizeof *g);
	*g = (struct security_group){ .tenant = "shop", .rules = memory_array(n_rules, sizeof *g->rules) };
	CHECK(text_format(g->name, sizeof g->name, "g%u", round_now * N_LISTS + i));
	for (uint16_t port = first_port; g->n_rules < n_rules; port++)
		g->rules[g->n_rules++].traffic =
			(struct traffic){ .protocol = TRAFFIC_TCP, .first_port = port, .last_port = port };
	CHECK(security_group_validate(g, NULL) == 0);
	add((struct change){ .key = object_key_of(OBJECT_GROUP, g), .group = g });
}

static void add_member(uint32_t vm, const char *group)
{
	struct ip_addr id = security_group_id("shop", group);
	const struct dip_policy policy = { .dip = dip_at(VMS, vm), .tenant = "shop", .n_groups = 1, .groups = &id };
	CHECK(change_list_append_copy(&request.changes, OBJECT_DIP_POLICY, &policy) == 0);
}

// They have no tenant, and are the tenant's by the prefix of its grant.
static void attach_vms(uint32_t n)
{
	char text[IP_ADDR_TEXT_BYTES];
	char line[256];
	for (uint32_t i = 0; i < n; i++) {
		const struct ip_addr dip = dip_at(VMS, i);
		CHECK(text_format(line, sizeof line, "dip %s host%u vm%u if%u 02:00:00:00:%02x:%02x",
		                  ip_addr_format(&dip, text), i % N_HOSTS, i, i, i >> 8, i & 0xff));
		add_text(line);
	}
	bench_operate(&request);
}

// ---- cases ----

static void snat_lists(uint32_t size)
{
	static const char *const steps[] = { "create", "replace" };
	for (uint32_t round = 0; round < 2; round++) {
		for (uint32_t i = 0; i < N_LISTS; i++)
			add_snat(add_vip(i), 1 + round * N_LISTS + i, size);
		bench_measure(steps[round], &request);
	}
	delete_vips(N_LISTS);
	bench_measure("delete", &request);
}

static void snat_of_vms(uint32_t size)
{
	attach_vms(size);
	for (uint32_t i = 0; i < N_LISTS; i++)
		add_snat(add_vip(i), VMS, size);
	bench_measure("create", &request);
	delete_vips(N_LISTS);
	bench_measure("delete", &request);
}

static void replace_endpoints(uint32_t n_endpoints, uint32_t size)
{
	static const char *const steps[] = { "create", "replace", "replace again", "dry run" };
	for (uint32_t round = 0; round < 4; round++) {
		for (uint32_t i = 0; i < N_LISTS; i++)
			add_endpoints(add_vip(i), n_endpoints, 1 + round * N_LISTS + i, 0, size * 9 / 10);
		request.terms.is_dry_run = round == 3;
		bench_measure(steps[round], &request);
	}
	delete_vips(N_LISTS);
	bench_measure("delete", &request);
}

static void long_endpoints(uint32_t size)
{
	replace_endpoints(1, size);
}

static void many_endpoints(uint32_t size)
{
	replace_endpoints(size / 20, size);
}

// Each has a term, as anantactl sends it.
static void many_vips(uint32_t size)
{
	static const char *const steps[] = { "create", "replace" };
	attach_vms(4);
	for (uint32_t round = 0; round < 2; round++) {
		struct vip_expect_list *expects = &request.terms.expects;
		*expects = (struct vip_expect_list){ size, size, memory_array(size, sizeof *expects->items) };
		for (uint32_t i = 0; i < size; i++) {
			add_endpoints(add_vip(i), 1, VMS, 0, 2 + round);
			expects->items[i] = (struct vip_expect){ vip_at(i), round * bench_version() };
		}
		bench_measure(steps[round], &request);
	}
	add_drain(0, false);
	bench_measure("drain their DIP", &request);
	delete_vips(size);
	bench_measure("delete", &request);
}

static void access_lists(uint32_t size)
{
	static const char *const steps[] = { "create", "replace" };
	for (uint32_t round = 0; round < 2; round++) {
		for (uint32_t i = 0; i < 2; i++) {
			struct vip_config *vip = add_vip(i);
			add_endpoints(vip, 1, 1, 0, 1);
			struct endpoint *e = vip->endpoints;
			e->access = memory_array(4 * size, sizeof *e->access);
			for (; e->n_access < 4 * size; e->n_access++)
				e->access[e->n_access].prefix = (struct ip_prefix){ numbered("2001:db8:9::", round, e->n_access), 128 };
		}
		bench_measure(steps[round], &request);
	}
}

static void drains(uint32_t size)
{
	attach_vms(size);
	add_endpoints(add_vip(0), 1, VMS, 0, size);
	bench_prepare(&request);
	for (uint32_t round = 0; round < 2; round++) {
		for (uint32_t i = 0; i + 1 < size; i++)
			add_drain(i, round == 1);
		bench_measure(round == 0 ? "drain" : "undrain", &request);
	}
}

static void rollback(uint32_t size)
{
	attach_vms(size);
	add_endpoints(add_vip(0), 1, VMS, 0, size);
	bench_prepare(&request);
	struct message back = { .type = MESSAGE_VIP_EDIT_REQUEST,
		                    .vip_edit = {
								.kind = VIP_EDIT_ROLLBACK, .vip = vip_at(0), .to_version = bench_version() } };
	add_snat(add_vip(0), 1, size);
	bench_prepare(&request);
	bench_measure("roll back", &back);
}

static void groups(uint32_t size)
{
	attach_vms(size);
	add_endpoints(add_vip(0), 1, VMS, 0, size);
	bench_prepare(&request);
	for (uint32_t i = 0; i < N_LISTS; i++)
		add_group(i, size, 1);
	bench_measure("create", &request);
	for (uint32_t i = 0; i < size; i++)
		add_member(i, "g0");
	bench_measure("add members", &request);
	for (uint32_t i = 0; i < N_LISTS; i++)
		add_group(i, size, 2);
	bench_measure("replace", &request);
}

// All these VIPs lead to one VM.
static void whole_vips(uint32_t size)
{
	static const char *const steps[] = { "create", "replace" };
	attach_vms(1);
	for (uint32_t round = 0; round < 2; round++) {
		for (uint32_t i = 0; i < size; i++) {
			struct vip_config *vip = add_vip(i);
			vip->vm = (struct vip_vm){ .dip = dip_at(VMS, 0), .as_is = true };
			vip->drain_s += round;
		}
		bench_measure(steps[round], &request);
	}
	delete_vips(size);
	bench_measure("delete", &request);
}

// A short command that concerns all documents of a tenant.
static void whole_quota(uint32_t size)
{
	const uint32_t n_vips = size / 13;
	attach_vms(LIMIT_DIPS_PER_ENDPOINT);
	for (uint32_t i = 0; i < n_vips; i++) {
		add_endpoints(add_vip(i), 1, VMS, 0, LIMIT_DIPS_PER_ENDPOINT);
		bench_prepare(&request);
	}
	add_drain(0, false);
	bench_measure("drain their DIP", &request);
	delete_vips(n_vips);
	bench_measure("delete", &request);
}

// ---- rounds ----

static void delete_of_vms(enum object_kind kind, uint32_t n)
{
	for (uint32_t i = 0; i < n; i++) {
		const struct ip_addr dip = dip_at(VMS, i);
		add((struct change){ .key = object_key_of_addr(kind, &dip), .is_delete = true });
	}
}

static void add_vips_of_each_kind(uint32_t size, uint32_t n_vms)
{
	for (uint32_t i = 0; i < N_LISTS; i++) {
		struct vip_config *vip = add_vip(i);
		add_snat(vip, 1 + i, size);
		vip->snat_dips[0] = dip_at(VMS, 0); // so the agent of that VM gets the document
		add_endpoints(vip, 2, VMS, 0, n_vms);
		struct endpoint *e = vip->endpoints;
		e->access = memory_array(n_vms, sizeof *e->access);
		for (; e->n_access < n_vms; e->n_access++)
			e->access[e->n_access].prefix = (struct ip_prefix){ numbered("2001:db8:9::", i, e->n_access), 128 };
		add_vip(N_LISTS + i)->vm = (struct vip_vm){ .dip = dip_at(VMS, N_HOSTS), .as_is = true };
	}
}

void bench_round(uint32_t size, uint32_t round)
{
	const uint32_t n_vms = 2 * N_HOSTS;
	char group[NAME_BYTES];
	round_now = (uint16_t)round;
	CHECK(text_format(group, sizeof group, "g%u", round * N_LISTS));
	attach_vms(n_vms);
	add_vips_of_each_kind(size, n_vms);
	add_group(0, N_LISTS, 1);
	for (uint32_t i = 0; i < n_vms; i++)
		add_member(i, group);
	bench_prepare(&request);
	add_drain(0, false);
	bench_prepare(&request);
	delete_vips(2 * N_LISTS);
	bench_prepare(&request);
	delete_of_vms(OBJECT_DIP_POLICY, n_vms);
	const struct ip_addr id = security_group_id("shop", group);
	add((struct change){ .key = object_key_of_addr(OBJECT_GROUP, &id), .is_delete = true });
	delete_of_vms(OBJECT_DIP, n_vms);
	bench_operate(&request);
}

const struct bench_case bench_cases[] = {
	{ "snat-lists", snat_lists },
	{ "snat-of-vms", snat_of_vms },
	{ "long-endpoints", long_endpoints },
	{ "many-endpoints", many_endpoints },
	{ "many-vips", many_vips },
	{ "access-lists", access_lists },
	{ "drains", drains },
	{ "rollback", rollback },
	{ "groups", groups },
	{ "whole-vips", whole_vips },
	{ "whole-quota", whole_quota },
	{ NULL, NULL },
};
