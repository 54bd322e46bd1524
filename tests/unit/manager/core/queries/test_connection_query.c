// The hosts that a list of connections asks, and what a reader gets of their replies.
#include "common/wire/message.h"
#include "manager/core/queries/connection_query.h"
#include "tests/unit/manager/core/trust/owners.h"

#define DIP2 "10.1.2.11"

static struct connection_query query;

static struct sight sight_for(const char *reader)
{
	const struct identity who = identity_of(reader);
	return sight_of(&state, &who);
}

static struct end_filter filter_of(const char *prefix)
{
	struct end_filter filter = { .addrs.is_set = prefix != NULL };
	ck_assert(prefix == NULL || ip_prefix_parse(prefix, &filter.addrs.prefix, NULL) == 0);
	return filter;
}

// Returns the first hosts that the request asks, or its error.
static const char *hosts_of(const char *reader, const char *vip, const char *dip)
{
	static char text[256];
	const struct sight sight = sight_for(reader);
	const struct connections_request request = { .vip = filter_of(vip), .dip = filter_of(dip), .limit = 2 };
	connection_query_fini(&query);
	if (connection_query_init(&query, &sight, &request, &err) != 0)
		return err.text;
	text[0] = '\0';
	for (uint32_t i = 0; i < query.n_hosts && i < 3; i++)
		(void)text_format(text + strlen(text), sizeof text - strlen(text), "%s ", query.hosts[i].text);
	return text;
}

static void merge(const char *reader, const char *host, const char *dip)
{
	const struct sight sight = sight_for(reader);
	struct listed_connection c = { .vip.addr = addr_of(VIP), .dip.addr = addr_of(dip), .host = "other" };
	connection_query_merge(&query, &sight, host, &(struct connections_reply){ .n_items = 1, .items = &c });
}

static void begin_shop(void)
{
	begin("schema 16");
	must_apply(&state, "host host3 10.0.0.103 ; dip " DIP2 " host2 web2 if1" MAC);
	ALLOWED(put(OPERATOR, test_put_policy(DIP2, "shop", "")));
	must_apply(&state, "vip " VIP " shop web tcp 80 " DIP ":80 " DIP2 ":80");
}

static void end(void)
{
	connection_query_fini(&query);
	query = (struct connection_query){ 0 };
	cluster_state_fini(&state);
}

START_TEST(only_the_hosts_of_matching_backends_are_asked_also_of_drained_and_removed_ones)
{
	begin_shop();
	ck_assert_str_eq(hosts_of(OPERATOR, NULL, NULL), "host1 host2 host3 ");
	ck_assert_str_eq(hosts_of(SHOP, NULL, NULL), "host1 host2 ");
	ck_assert_str_eq(hosts_of(BANK, NULL, "0.0.0.0/0"), "");
	ck_assert_str_eq(hosts_of(OPERATOR, NULL, "10.1.1.0/24"), "host1 ");
	ck_assert_str_eq(hosts_of(OPERATOR, NULL, "::/0"), "");
	ck_assert_str_eq(hosts_of(OPERATOR, VIP, DIP2), "host2 ");
	must_apply(&state, "drain " DIP2);
	ck_assert_str_eq(hosts_of(OPERATOR, VIP, NULL), "host1 host2 ");
	must_apply(&state, "vip " VIP " shop web tcp 80 " DIP ":80");
	ck_assert_str_eq(hosts_of(SHOP, VIP, NULL), "host1 host2 ");
	end();
}

START_TEST(a_host_speaks_only_for_its_own_dips_and_within_the_limit)
{
	begin_shop();
	(void)hosts_of(SHOP, VIP, NULL);
	merge(SHOP, "host2", DIP);
	ck_assert_uint_eq(query.reply.n_items, 0);
	for (int i = 0; i < 3; i++)
		merge(SHOP, "host1", DIP);
	ck_assert(query.reply.n_items == 2 && query.reply.n_left_out == 1);
	ck_assert_str_eq(query.reply.items[0].host, "host1");
	const struct sight sight = sight_for(SHOP);
	ck_assert_uint_eq(strlen(connection_query_for_host(&query, &sight).before), CONNECTION_KEY_BYTES - 1);
	end();
}

START_TEST(a_tenant_gets_nothing_of_a_vip_or_a_dip_that_has_passed_to_another_one)
{
	begin_shop();
	(void)hosts_of(SHOP, VIP, NULL);
	ALLOWED(put(OPERATOR, test_put_policy(DIP2, "bank", "")));
	merge(SHOP, "host2", DIP2);
	const struct sight sight = sight_for(SHOP);
	connection_query_note_missing(&query, &sight, "host2", "it is not connected");
	ck_assert(query.reply.n_items == 0 && query.reply.n_missing == 0);
	ck_assert_str_eq(hosts_of(SHOP, VIP, NULL), "host1 ");
	must_apply(&state, "-vip " VIP " ; vip " VIP " bank web tcp 80 " DIP2 ":80");
	merge(SHOP, "host2", DIP2);
	ck_assert_uint_eq(query.reply.n_items, 0);
	ck_assert_str_eq(hosts_of(SHOP, VIP, NULL), "vip: " VIP " is not configured");
	end();
}

START_TEST(a_site_of_40000_hosts_has_only_some_of_them_asked_and_the_rest_counted)
{
	begin_shop();
	for (uint32_t i = state.store.hosts.n; i < 40000; i++) {
		struct change c = { 0 };
		(void)text_format(c.node.name, sizeof c.node.name, "later%05u", i);
		c.key = object_key_of_name(OBJECT_HOST, c.node.name);
		ck_assert_int_eq(store_apply(&state.store, &c), 0);
	}
	(void)hosts_of(OPERATOR, NULL, NULL);
	ck_assert(query.n_hosts == CONNECTIONS_HOSTS_MAX && query.reply.n_unanswered == 40000);
	for (uint32_t i = 0; i < CONNECTION_QUERY_LOOKS_MAX; i++) {
		struct change c = { .dip = { .dip = ip_addr_from_v4(be32_from(0x0a400000 + i)), .host = "host3" } };
		c.key = object_key_of_addr(OBJECT_DIP, &c.dip.dip);
		ck_assert_int_eq(store_apply(&state.store, &c), 0);
	}
	ck_assert_str_eq(hosts_of(OPERATOR, NULL, "10.64.0.0/16"), "host3 ");
	ck_assert_ptr_nonnull(strstr(hosts_of(OPERATOR, NULL, "10.0.0.0/8"), "more than 65536"));
	ck_assert_str_eq(hosts_of(OPERATOR, VIP, NULL), "host1 host2 ");
	end();
}

START_TEST(the_largest_reply_fits_into_a_message)
{
	struct message m = { .type = MESSAGE_CONNECTIONS_REPLY, .connections.n_items = CONNECTIONS_MAX };
	uint8_t *bytes;
	size_t n;
	m.connections.items = memory_array(CONNECTIONS_MAX, sizeof *m.connections.items);
	for (struct listed_connection *c = m.connections.items; c < m.connections.items + CONNECTIONS_MAX; c++) {
		c->vip = c->dip = c->remote = c->remote_at_vm = (struct connection_end){ addr_of("2001:db8::1"), 65535 };
		c->idle_s = UINT32_MAX;
		memset(c->state, 'x', sizeof c->state - 1);
		memset(c->host, 'x', sizeof c->host - 1);
	}
	ck_assert_int_eq(message_encode(&m, &bytes, &n), 0);
	ck_assert_uint_lt(n, MESSAGE_MAX_BYTES / 4);
	memory_free(bytes);
	message_fini(&m);
}

SUITE_MAIN("connection query", only_the_hosts_of_matching_backends_are_asked_also_of_drained_and_removed_ones,
           a_host_speaks_only_for_its_own_dips_and_within_the_limit,
           a_tenant_gets_nothing_of_a_vip_or_a_dip_that_has_passed_to_another_one,
           a_site_of_40000_hosts_has_only_some_of_them_asked_and_the_rest_counted,
           the_largest_reply_fits_into_a_message)
