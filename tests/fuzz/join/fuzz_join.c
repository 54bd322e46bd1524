// Any bytes as a token, a list of roles, and a newcomer's message. No request gets a role beyond its token's, or changes an existing node.
#include <string.h>

#include "common/base/check.h"
#include "common/tls/token_text.h"
#include "common/wire/message.h"
#include "manager/core/joining/join_rules.h"
#include "manager/core/state/rules.h"
#include "tests/fuzz/reached.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void try_text(const char *text)
{
	char again[TOKEN_TEXT_BYTES];
	struct token_text token;
	uint32_t roles;
	if (token_text_parse(text, &token, NULL) == 0) {
		REACHED("a token");
		const char *rest = text; // has each character of the token, in order
		for (const char *c = token_text_format(&token, again); *c != '\0'; c++) {
			rest = strchr(rest, *c);
			CHECK(rest != NULL);
			rest++;
		}
	}
	if (join_roles_parse(text, &roles, NULL) == 0) {
		REACHED("roles");
		CHECK(roles != 0 && roles <= JOIN_ALL_ROLES);
	}
}

static const struct cluster_state *site(void)
{
	static struct cluster_state s;
	if (s.store.tokens.n > 0)
		return &s;
	const struct token t = { .id = "1", .roles = JOIN_ALL_ROLES & ~(1u << JOIN_MUX), .max_uses = 1, .expires_ms = 2 };
	struct change token = { .key = object_key_of(OBJECT_TOKEN, &t),
		                    .token = fields_clone(&token_record, &t, sizeof t) };
	struct change host = { .key = object_key_of_name(OBJECT_HOST, "s1"), .node = { .name = "s1", .is_shared = true } };
	CHECK(ip_addr_parse("10.0.0.1", &host.node.addr, NULL) == 0 && cluster_state_restore_begin(&s, SCHEMA_KNOWN) == 0);
	CHECK(cluster_state_restore_object(&s, &token) == 0 && cluster_state_restore_object(&s, &host) == 0);
	const struct token of_tenant = {
		.id = "2", .roles = 1u << JOIN_AGENT, .tenant = "a", .max_uses = 1, .expires_ms = 2
	};
	token = (struct change){ .key = object_key_of(OBJECT_TOKEN, &of_tenant),
		                     .token = fields_clone(&token_record, &of_tenant, sizeof t) };
	CHECK(cluster_state_restore_object(&s, &token) == 0);
	s.store.cluster.began_owned = true;
	return &s;
}

static void try_request(const struct join_request *r, bool has_tenant)
{
	const struct join j = { .machine = r->machine,
		                    .token = { has_tenant ? '2' : '1' },
		                    .is_at_address = true,
		                    .roles = r->roles,
		                    .insists = r->insists };
	const struct node_info *host = store_host(&site()->store, 0);
	struct change_list changes = { 0 };
	struct error err = { 0 };
	uint32_t roles;
	CHECK(join_append(&changes, &j) == 0);
	if (rules_expand_join(site(), &changes, 1, &roles, &err) == 0) {
		REACHED("a join");
		if (has_tenant) {
			REACHED("a tenant's join");
			CHECK(roles == 1u << JOIN_AGENT && strncmp(j.machine.name, "a.", 2) == 0);
		}
		CHECK(roles != 0 && !join_roles_have(roles, JOIN_MUX) && text_is_name(j.machine.name) &&
		      strcmp(j.machine.name, host->name) != 0);
		CHECK(!ip_addr_equal(&j.machine.addr, &host->addr) && !ip_addr_equal(&j.machine.addr6, &host->addr));
	}
	change_list_fini(&changes);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct message m;
	struct error err = { 0 };
	char *text = memory_array(size + 1, 1);
	memcpy(text, data, size);
	try_text(text);
	memory_free(text);
	if (message_decode(data, size, &m, &err) != 0)
		return 0;
	for (int i = 0; m.type == MESSAGE_JOIN_REQUEST && i < 2; i++)
		try_request(&m.join_request, i == 1);
	message_fini(&m);
	return 0;
}
