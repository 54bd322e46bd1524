// Each story begins with the site of generator_populate. There vm0 to vm5 have 10.1.1.10 to 10.1.1.15, and run on
// host1 to host3 in turn. 203.0.113.10 has vm0 and vm1, with a probe and SNAT, and 203.0.113.11 has vm1 and vm2.
//
//   random-SCHEMA-N, raises-N          seeded random commands at one schema, or across several raises, with refusals
//                                      and snapshots
//   backup-OLD-NEW, restore-OLD-NEW    a site at one schema, and the restore of its backup into a site at another
//   founding-*, jump-*, early-value-*  the behaviours after each founding, raise and value of compatibility.release
//   story-NAME-SCHEMA                  a rare case, just before and at the schema that changed it
//   limit-*                            sites at a limit. The large ones have digests only at their end, or only results
#include "tests/replay/recorder/scenarios.h"

#include <stdcountof.h>

#include "common/base/check.h"
#include "common/model/fields.h"
#include "common/model/schema.h"
#include "common/model/shared_names.h"
#include "manager/core/tags/object_tag.h"
#include "tests/replay/recorder/changes.h"
#include "tests/replay/recorder/founding.h"
#include "tests/replay/recorder/generator.h"

#define SHOP "tenant/shop"
#define VM0 "10.1.1.10"
#define VM1 "10.1.1.11"
#define VM2 "10.1.1.12"
#define VM3 "10.1.1.13"

static struct vip_config *draft_vip(struct site *s, const char *text)
{
	site_draft(s, "vip %s", text);
	return site_last(s)->vip;
}

static struct dip_info *draft_vm(struct site *s, struct change c)
{
	site_add(s, c);
	return &site_last(s)->dip;
}

static void take_step(struct site *s, const char *dip, const char *host, enum move_step step)
{
	const struct ip_addr addr = addr_of(dip);
	const struct dip_info *info = store_lookup_dip(site_store(s), &addr);
	CHECK(info != nullptr);
	draft_vm(s, change_of_step(info, host, step))->move.number = step == MOVE_SWITCH ? 0 : info->move.number;
	site_submit(s, TEXT("agent/%s", host));
}

static void join(struct site *s, struct change request)
{
	site_put(s, TEXT("token/%s", request.join->token), request);
}

// An `offset` other than 0 makes the tag a stale one.
static void put_with_tag(struct site *s, struct change c, int offset)
{
	struct vip_expect tag = object_tag_of(site_store(s), &c.key);
	tag.version += offset;
	site_expect(s, tag);
	site_put(s, OPERATOR, c);
}

// ---- commands that come too early ----

static void early_documents(struct site *s)
{
	site_say(s, OPERATOR, "vip 203.0.113.12 shop web tcp 80 eject=5 " VM0 ":80");
	site_say(s, OPERATOR, "vip 203.0.113.13 shop web tcp 80");
	struct probe *probe = &draft_vip(s, "203.0.113.14 shop web tcp 80 " VM0 ":80")->endpoints[0].probe;
	fields_set_defaults(&probe_record, probe);
	probe->type = PROBE_HTTP;
	SET_TEXT(probe->path, "/");
	SET_TEXT(probe->name, "shop.example");
	site_submit(s, OPERATOR);
	struct change c = current_settings(s);
	c.settings.n_open = 1;
	c.settings.open[0].traffic = (struct traffic){ .protocol = 112, .peers.is_set = true };
	parse_prefixes("10.0.0.0/24", &c.settings.open[0].traffic.peers.prefix);
	site_put(s, OPERATOR, c);
	site_say(s, OPERATOR, "settings 60 host_dead_s=30");
	site_say(s, OPERATOR, "manager 9 [2001:db8::9]:7400 [2001:db8::9]:7401");
}

static void early_attachments(struct site *s)
{
	site_put(s, OPERATOR, put_vm(MOVE_NONE, "10.1.1.20", "host1", "unseen", 0));
	site_put(s, OPERATOR, put_vm(MOVE_NONE, "10.1.1.21", "host1", "vm0", 1));
	site_put(s, OPERATOR, put_vm(MOVE_PREPARE, VM1, "host3", "vm1", 2));
	site_put(s, OPERATOR, put_vm(MOVE_STOP, VM2, "host3", "vm2", 3));
	site_put(s, OPERATOR, put_vm(MOVE_NONE, VM2, "host1", "vm2", 3));
	site_say(s, OPERATOR, "dip 10.1.1.22 host1 vm22 " SHARED_MACHINE_PORT " 02:00:00:00:00:22");
	site_say(s, OPERATOR, "-dip 10.1.1.22");
	site_say(s, OPERATOR, "host s2 10.0.0.42 shared=1");
	site_say(s, OPERATOR, "mux s2 10.0.0.42 shared=1");
	site_say(s, OPERATOR, "-host s2");
	site_put(s, OPERATOR, put_shared("10.1.1.100", VM0, VM3));
}

static void early_tokens(struct site *s)
{
	struct token with_prefixes = { .roles = JOIN_USUAL_ROLES };
	with_prefixes.n_prefixes = parse_prefixes("10.9.0.0/16", with_prefixes.prefixes);
	site_put(s, OPERATOR, put_token(3, with_prefixes));
	site_put(s, OPERATOR, put_token(4, (struct token){ .roles = JOIN_ALL_ROLES }));
	site_put(s, OPERATOR, put_token(5, (struct token){ .roles = JOIN_AS_TENANT, .tenant = "shop" }));
	site_put(s, OPERATOR, put_token(6, (struct token){ .roles = JOIN_USUAL_ROLES, .parent = "0000000000000001" }));
	site_put(s, OPERATOR, put_access(1, SHOP, (struct access_token){}));
	site_put(s, OPERATOR, put_access(2, SHOP, (struct access_token){ .is_read_only = true }));
	site_put(s, OPERATOR, put_access(3, SHOP, (struct access_token){ .person = "bob" }));
	struct change c = put_join(1, "s3", "10.0.0.43", nullptr, 1 << JOIN_AGENT);
	c.join->machine.is_dedicated = true;
	join(s, c);
	c = put_standing("tenant/bank", STANDING_ADMITTED);
	c.standing.revoked_ms = s->now_ms;
	site_put(s, OPERATOR, c);
}

// The event names each setting that has changed, in the order of their rows.
static void change_each_setting(struct site *s)
{
	for (uint32_t i = 0; i < settings_record.n_fields; i++) {
		const struct field *f = &settings_record.fields[i];
		if (f->type != FIELD_NUMBER && f->type != FIELD_FLAG && f->type != FIELD_WORD)
			continue;
		struct change c = current_settings(s);
		const uint64_t old = field_number(f, &c.settings);
		settings_choose_release(&c.settings, 1 + (uint32_t)s->index % 2);
		if (f->type == FIELD_NUMBER)
			field_set_number(f, &c.settings, old < f->least ? f->least : old + 1);
		else
			field_set_number(f, &c.settings, old == 0);
		site_put(s, OPERATOR, c);
	}
}

// ---- health ----

static void mark_backends(struct site *s)
{
	site_say(s, OPERATOR, "vip 203.0.113.12 shop dns udp 53 " VM0 ":53 " VM3 ":53");
	site_say(s, LEADER, "unhealthy " VM0 " 203.0.113.12 udp 53 cause=refused");
	site_say(s, LEADER, "unhealthy " VM2 " 203.0.113.11 tcp 80 cause=outlier");
	site_say(s, LEADER, "unhealthy " VM0 " 203.0.113.10 tcp 80 cause=http+80:+refused");
	site_say(s, LEADER, "unhealthy " VM0 " 203.0.113.10 tcp 80 cause=http+80:+status+503");
	site_say(s, LEADER, "unhealthy " VM1 " cause=interface+missing");
	site_say(s, OPERATOR, "-dip " VM3);
	site_say(s, OPERATOR, "drain " VM0 " 203.0.113.12");
}

static void lose_all_hosts(struct site *s)
{
	site_say(s, OPERATOR, "vip 203.0.113.12 shop refuse=1 web tcp 80 probe=80 " VM0 ":80 " VM1 ":80");
	site_say(s, OPERATOR, "vip 203.0.113.13 shop withdraw=1 web tcp 80 " VM0 ":80");
	draft_vip(s, "203.0.113.14 shop web tcp 80 " VM0 ":80")->announce = ANNOUNCE_SEGMENT;
	site_submit(s, OPERATOR);
	site_say(s, OPERATOR, "vip 203.0.113.15 shop web tcp 80 " VM0 ":80 " VM2 ":80");
	site_say(s, OPERATOR, "vip 203.0.113.15 shop web tcp 80 " VM2 ":80");
	site_say(s, LEADER, "gone host1 silence=1 ; gone host2 silence=1");
	site_restart(s, STEP_RESTART);
	site_say(s, LEADER, "-gone host1");
}

// Each command that evaluates a VIP again also drops its expired generations.
static void evaluate_expired(struct site *s)
{
	site_say(s, OPERATOR, "vip 203.0.113.12 shop drain_s=10 web tcp 80 " VM0 ":80 , dns udp 53 " VM3 ":53");
	site_say(s, OPERATOR, "vip 203.0.113.12 shop drain_s=10 web tcp 80 " VM1 ":80 , dns udp 53 " VM3 ":53");
	site_say(s, OPERATOR, "vip 203.0.113.13 shop drain_s=10 web tcp 80 " VM0 ":80");
	site_say(s, OPERATOR, "vip 203.0.113.13 shop drain_s=10 web tcp 80 " VM1 ":80");
	s->now_ms += 60000;
	site_say(s, OPERATOR, "-dip " VM3);
	site_say(s, OPERATOR, "vip 203.0.113.14 shop snat prealloc=8 grows=0 " VM0 " " VM1 " " VM2);
	site_say(s, OPERATOR, "-dip " VM2);
}

static void restart_without_marks(struct site *s)
{
	site_say(s, OPERATOR, "vip 203.0.113.12 shop web tcp 80 " VM3 ":80");
	site_say(s, OPERATOR, "-dip " VM3);
	site_restart(s, STEP_INSTALL);
	site_put(s, OPERATOR, put_vm(MOVE_NONE, VM3, "host1", "vm3", 4));
}

static void keep_clients(struct site *s)
{
	site_say(s, OPERATOR, "vip 203.0.113.12 shop web tcp 80 affinity=1 probe=80 " VM0 ":80 " VM1 ":80");
	site_say(s, OPERATOR, "vip 203.0.113.12 shop web tcp 80 affinity=1 probe=80 " VM0 ":80 " VM2 ":80");
	site_say(s, OPERATOR, "vip 203.0.113.13 shop web tcp 80 slow=60 " VM0 ":80");
	site_say(s, OPERATOR, "vip 203.0.113.13 shop web tcp 80 slow=60 " VM0 ":80 " VM1 ":80");
	s->now_ms += 30000;
	site_submit(s, LEADER);
}

static void serve_from_servers(struct site *s)
{
	join(s, put_join(1, "s2", "10.0.0.42", nullptr, 0));
	site_say(s, OPERATOR, "vip 203.0.113.12 shop refuse=1 web tcp 80 10.0.0.41:80 10.0.0.42:80");
	struct vip_config *vip = draft_vip(s, "203.0.113.13 shop web tcp 80 probe=80 10.0.0.41:80 10.0.0.42:80");
	vip->stays_at_holder = true;
	vip->closes_on_failover = true;
	site_submit(s, OPERATOR);
	site_say(s, OPERATOR, "drain 10.0.0.42");
	site_say(s, OPERATOR, "-drain 10.0.0.42");
	site_say(s, LEADER, "-gone s1 ; -gone s2");
	site_say(s, LEADER, "unhealthy 10.0.0.42 203.0.113.13 tcp 80 cause=http+80:+status+503");
	site_say(s, LEADER, "gone s1");
	site_say(s, OPERATOR, "drain 10.0.0.42");
	site_say(s, LEADER, "gone s1 silence=1");
}

// ---- hosts and moves ----

static void drain_host(struct site *s)
{
	struct change c = current_host(s, "host1");
	c.node.drain = HOST_DRAINED;
	site_put(s, OPERATOR, c);
	site_say(s, OPERATOR, "vip 203.0.113.12 shop web tcp 80 " VM3 ":80 " VM1 ":80");
	site_say(s, OPERATOR, "-drain " VM0);
	site_draft(s, "host host1 10.0.0.21");
	site_last(s)->node.n_prefixes = parse_prefixes("10.7.1.0/24", site_last(s)->node.prefixes);
	site_submit(s, "agent/host1");
	site_say(s, OPERATOR, "host host1 10.0.0.21");
	site_say(s, OPERATOR, "-mux mux2");
}

static void move_vm(struct site *s)
{
	struct change c = current_host(s, "host1");
	c.node.outside = (struct outside){ .addrs = { addr_of("198.51.100.21") }, .n_ports = 1024 };
	c.node.routes_follow = false;
	site_put(s, OPERATOR, c);
	site_put(s, "agent/host3", put_vm(MOVE_PREPARE, VM0, "host3", "vm0", 1));
	take_step(s, VM0, "host3", MOVE_SWITCH);
	take_step(s, VM0, "host1", MOVE_LEAVE);
	take_step(s, VM0, "host1", MOVE_DONE);
	site_say(s, LEADER, "gone host1 silence=1");
	site_say(s, OPERATOR, "vip 203.0.113.12 shop web tcp 80 " VM0 ":80 " VM1 ":80");
	take_step(s, VM0, "host3", MOVE_DONE_ALL);
}

// The loss of a host concerns the VIPs of the VMs that it expects.
static void lose_next_host(struct site *s)
{
	site_say(s, OPERATOR, "vip 203.0.113.12 shop drain_s=10 web tcp 80 " VM0 ":80");
	site_say(s, OPERATOR, "vip 203.0.113.12 shop drain_s=10 web tcp 80 " VM3 ":80");
	site_put(s, OPERATOR, put_vm(MOVE_PREPARE, VM3, "host3", "vm3", 4));
	s->now_ms += 60000;
	site_say(s, LEADER, "gone host3");
}

static void revoke_host(struct site *s)
{
	site_draft(s, "host host4 10.0.0.24");
	site_last(s)->node.is_revoked = true;
	site_add(s, put_vm(MOVE_NONE, "10.1.1.20", "host4", "vm20", 20));
	site_say(s, OPERATOR, "vip 203.0.113.12 shop web tcp 80 10.1.1.20:80");
	site_say(s, LEADER, "gone host4");
	site_put(s, OPERATOR, put_vm(MOVE_PREPARE, VM0, "host4", "vm0", 1));
	site_put(s, OPERATOR, put_standing("agent/host3", STANDING_REVOKED));
	site_put(s, OPERATOR, put_vm(MOVE_PREPARE, VM1, "host3", "vm1", 2));
}

static void limit_host(struct site *s)
{
	struct change c = put_grant("agent/host2", "*", "10.1.0.0/16", "", 0);
	c.grant->max_dips = 3;
	site_put(s, OPERATOR, c);
	draft_vm(s, put_vm(MOVE_NONE, VM2, "host3", "vm2", 3))->via = addr_of("2001:db8:2::12");
	site_submit(s, OPERATOR);
	site_put(s, "agent/host2", put_vm(MOVE_PREPARE, VM2, "host2", "vm2", 3));
	site_put(s, "agent/host2", put_vm(MOVE_PREPARE, VM0, "host2", "vm0", 1));
	site_put(s, "agent/host2", put_vm(MOVE_PREPARE, VM3, "host2", "vm3", 4));
	site_put(s, OPERATOR, put_grant("agent/host1", "bank", "10.1.0.0/16", "", 0));
	site_put(s, OPERATOR, test_put_policy(VM1, "shop", ""));
	site_put(s, "agent/host1", put_vm(MOVE_NONE, VM1, "host1", "vm1", 2));
}

static void redefine_vm(struct site *s)
{
	draft_vm(s, put_vm(MOVE_START, VM0, "host1", "vm0", 1))->move.clears_omitted = true;
	site_put(s, "agent/host1", test_put_policy(VM0, "shop", "web"));
	draft_vm(s, put_vm(MOVE_STOP, VM0, "host1", "vm0", 1))->move.frees_address = true;
	site_submit(s, "agent/host1");
	site_put(s, "agent/host1", put_vm(MOVE_START, VM0, "host1", "vm0", 1));
	site_say(s, OPERATOR, "-dip " VM1);
}

// ---- tenants ----

static void use_rights(struct site *s)
{
	site_say(s, OPERATOR, "drain " VM2 " ; blackhole 203.0.113.10");
	site_say(s, SHOP, "-vip 203.0.113.10");
	site_say(s, SHOP, "vip 203.0.113.11 shop web tcp 80 " VM1 ":8080");
	site_say(s, OPERATOR, "-dip " VM2);
	site_say(s, SHOP, "vip 203.0.113.12 shop web tcp 80 " VM3 ":80");
	site_put(s, OPERATOR, put_grant(SHOP, "shop", "10.1.2.0/24", "203.0.113.0/27", GRANT_ALL_VERBS | GRANT_LIMITS));
	site_say(s, SHOP, "vip 203.0.113.12 shop web tcp 80 " VM3 ":22");
	draft_vip(s, "203.0.113.13 shop web tcp 80 10.1.2.16:80")->limits.pps = 100000;
	site_submit(s, SHOP);
	site_put(s, OPERATOR, put_grant(SHOP, "shop", "10.1.0.0/16", "203.0.113.0/27", GRANT_ALL_VERBS));
	site_say(s, "tenant/bank", "-vip 203.0.113.12");
}

static void remove_protections(struct site *s)
{
	site_put(s, OPERATOR, test_put_policy(VM0, "shop", "web"));
	site_put(s, OPERATOR, test_put_policy(VM0, "shop", ""));
	struct change c = current_settings(s);
	c.settings.infrastructure = WALL_OPEN;
	site_put(s, OPERATOR, c);
	site_say(s, OPERATOR, "mux " VM0 " 10.0.0.33"); // its name is the address of a tenant's VM
}

static void bind_to_versions(struct site *s)
{
	struct change c = test_put_group("shop", "web", "in tcp 22 from anywhere");
	site_expect(s, (struct vip_expect){ c.key.addr, 999 });
	site_put(s, OPERATOR, c);
	site_say(s, OPERATOR, "expect 203.0.113.10 999 ; vip 203.0.113.12 shop web tcp 80 " VM0 ":80");
	const uint64_t read_version = site_store(s)->version;
	site_say(s, OPERATOR, "-vip 203.0.113.11");
	site_draft(s, "since %llu ; vip 203.0.113.13 shop web tcp 80 " VM0 ":80", (unsigned long long)read_version);
	s->draft.terms.reads.extent = READ_LISTED;
	site_submit(s, OPERATOR);
	site_draft(s, "expect 203.0.113.10 999");
	site_put(s, OPERATOR, put_pool("other", "192.0.2.0/28", "shop"));
	put_with_tag(s, put_vm(MOVE_NONE, VM0, "host1", "vm0", 9), 2);
	put_with_tag(s, put_grant(SHOP, "shop", "", "203.0.113.0/27", GRANT_ALL_VERBS), 0);
}

static void take_from_pool(struct site *s, const char *name, const char *author)
{
	struct vip_config *vip = draft_vip(s, "0.0.0.0 shop web tcp 80 " VM0 ":80");
	SET_TEXT(vip->pool, "public");
	SET_TEXT(vip->name, "prod/shop/%s", name);
	SET_TEXT(vip->owner, "kubernetes/prod");
	site_submit(s, author);
}

static void reuse_pool(struct site *s)
{
	s->draft.terms.reserved = memory_copy((struct ip_addr[]){ addr_of("203.0.113.64") }, sizeof(struct ip_addr));
	s->draft.terms.n_reserved = 1;
	take_from_pool(s, "a", SHOP);
	take_from_pool(s, "b", OPERATOR);
	site_say(s, OPERATOR, "-vip 203.0.113.64");
	take_from_pool(s, "c", SHOP);
}

// ---- joins ----

// An unproven address yields to any other use.
static void claim_address(struct site *s)
{
	site_put(s, OPERATOR, put_grant(SHOP, "shop", "", "", GRANT_ALL_VERBS));
	join(s, put_join(2, "shop.n1", "10.0.2.1", "2001:db8:2::1", 0));
	site_say(s, OPERATOR, "mux mux3 2001:db8:2::1");
	site_draft(s, "host s2 10.0.0.42 shared=1 2001:db8:2::2");
	site_last(s)->node.unproven_family = 6;
	site_submit(s, OPERATOR);
	site_say(s, OPERATOR, "mux mux4 2001:db8:2::2");
}

// One standing covers all former hosts of a tenant.
static void join_after_revocation(struct site *s)
{
	site_put(s, OPERATOR, put_standing("agent/shop.", STANDING_REVOKED));
	join(s, put_join(1, "shop.n1", "10.0.2.1", nullptr, 1 << JOIN_AGENT));
}

static void replace_server(struct site *s)
{
	struct token token = { .roles = 1 << JOIN_AGENT };
	token.n_prefixes = parse_prefixes("10.9.0.0/16", token.prefixes);
	site_put(s, OPERATOR, put_token(3, token));
	struct change c = put_join(3, "s2", "10.0.0.42", nullptr, 0);
	c.join->machine.n_prefixes = parse_prefixes("10.9.2.0/24", c.join->machine.prefixes);
	join(s, c);
	site_put(s, OPERATOR, put_token(4, (struct token){ .roles = 1 << JOIN_AGENT, .replaces = "s2" }));
	site_say(s, OPERATOR, "-host s2");
	join(s, put_join(4, "s3", "10.0.0.43", nullptr, 0));
}

// ---- leases ----

static void request_ports(struct site *s)
{
	site_say(s, LEADER, "request " VM2 " 100 64");
	site_say(s, LEADER, "request " VM2 " 99 64");
	site_draft(s, "request " VM1 " 100 64");
	s->draft.ops.items[0].vip = addr_of("203.0.113.11");
	site_submit(s, LEADER);
	site_say(s, LEADER, "revoke " VM1 " ; revoke " VM2);
	site_say(s, OPERATOR, "vip 203.0.113.11 shop snat size=8 prealloc=0 grows=0 " VM2);
	s->now_ms += 120000;
	site_say(s, LEADER, "request " VM2 " 200 64");
}

// The founding gives the pools of earlier VIPs another seed.
static void record_late_founding(uint32_t schema)
{
	struct site *s = site_create("story-late-founding-%02u", schema);
	site_say(s, OPERATOR, "schema %u ; host host1 10.0.0.21 ; dip " VM0 " host1 vm0 vm0 02:00:00:00:00:01", schema);
	site_say(s, OPERATOR, "vip 203.0.113.10 shop snat size=8 prealloc=0 grows=0 " VM0);
	site_say(s, LEADER, "request " VM0 " 1 64");
	site_say(s, LEADER, "revoke " VM0);
	site_found(s, schema, 0);
	s->now_ms += 120000;
	site_say(s, LEADER, "request " VM0 " 2 64");
	site_destroy(s);
}

// ---- networks ----

static void reuse_member_address(struct site *s)
{
	site_put(s, OPERATOR, put_member(MOVE_START, "host1", "old", 0x21));
	const struct ip_addr id = network_id("shop", "prod");
	const struct ip_addr address = addr_of("10.5.0.2");
	struct ip_addr dip;
	CHECK(network_to_dip(store_lookup_network(site_store(s), &id), &address, &dip));
	const char *text = ip_addr_format(&dip, (char[IP_ADDR_TEXT_BYTES]){});
	struct vip_config *vip = draft_vip(s, TEXT("203.0.113.12 shop web tcp 80 %s:80", text));
	SET_TEXT(vip->network, "prod");
	site_submit(s, OPERATOR);
	site_say(s, OPERATOR, "-dip %s", text);
	site_put(s, OPERATOR, put_member(MOVE_START, "host1", "new", 0x22));
}

// A member has the name, the interface and the MAC of a VM outside the network.
static void start_namesake(struct site *s)
{
	draft_vm(s, put_member(MOVE_START, "host1", "vm0", 1))->move.takes_interface = true;
	site_submit(s, OPERATOR);
}

static void edit_networks(struct site *s)
{
	struct change c = put_network("shop", "prod", "10.5.0.0/28");
	network_add_route(c.network, "198.0.0.0/8", "10.5.0.2");
	site_put(s, OPERATOR, c);
	site_put(s, OPERATOR, put_network("shop", "test", "10.5.0.0/28"));
	site_put(s, OPERATOR,
	         deletion_of((struct object_key){ .kind = OBJECT_NETWORK, .addr = network_id("shop", "test") }));
	const struct block_rest *rest = store_at(&site_store(s)->block_rests, 0);
	site_put(s, LEADER, deletion_of(object_key_of(OBJECT_BLOCK_REST, rest)));
	site_put(s, OPERATOR, put_network("shop", "other", "10.5.0.0/28"));
}

// ---- all stories ----

static const struct story {
	const char *name;
	void (*tell)(struct site *s);
	uint32_t steps[8]; // it is told at each of these schemas, and at the one before
} stories[] = {
	{ "early-documents", early_documents, { 3, 5, 7, 9 } },
	{ "early-attachments", early_attachments, { 3, 5, 9, 13 } },
	{ "early-tokens", early_tokens, { 10, 11, 13, 15 } },
	{ "settings", change_each_setting, { 3, 16 } },
	{ "marks", mark_backends, { 3, 4, 14, 15 } },
	{ "lost-hosts", lose_all_hosts, { 3, 9, 12, 14 } },
	{ "expired", evaluate_expired, { 2, 4, 5 } },
	{ "restart", restart_without_marks, { 3 } },
	{ "clients", keep_clients, { 2, 4, 6, 10 } },
	{ "servers", serve_from_servers, { 15, 16 } },
	{ "host-drain", drain_host, { 4, 8, 12, 16 } },
	{ "move", move_vm, { 5, 13 } },
	{ "next-host", lose_next_host, { 5 } },
	{ "revoked-host", revoke_host, { 5 } },
	{ "host-limits", limit_host, { 5 } },
	{ "redefined", redefine_vm, { 13, 15 } },
	{ "rights", use_rights, { 4, 5, 10, 13 } },
	{ "protections", remove_protections, { 8, 14 } },
	{ "versions", bind_to_versions, { 11, 13, 16 } },
	{ "pool", reuse_pool, { 9, 13 } },
	{ "claim", claim_address, { 13 } },
	{ "former-hosts", join_after_revocation, { 10 } },
	{ "successor", replace_server, { 16 } },
	{ "ports", request_ports, { 6, 10, 13 } },
	{ "member-address", reuse_member_address, { 14 } },
	{ "namesake", start_namesake, { 15 } },
	{ "networks", edit_networks, { 14, 16 } },
};

static void record_story(const struct story *story, uint32_t schema)
{
	struct site *s = site_create("story-%s-%02u", story->name, schema);
	s->skips_digests = true; // all stories begin alike
	site_found(s, schema, 0);
	generator_populate(s);
	s->skips_digests = false;
	story->tell(s);
	site_raise(s, schema < SCHEMA_KNOWN ? schema + 1 : schema);
	site_destroy(s);
}

void record_scenarios()
{
	for (const struct story *story = stories; story < stories + countof(stories); story++) {
		uint32_t last = 0;
		for (const uint32_t *step = story->steps; *step != 0; last = *step++) {
			if (*step - 1 != last)
				record_story(story, *step - 1);
			record_story(story, *step);
		}
	}
	record_late_founding(5);
	record_late_founding(6);
}
