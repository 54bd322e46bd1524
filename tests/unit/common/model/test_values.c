// The parsers of quantities, lists, ports and hosts, with what other tools print.
#include "common/base/list_reader.h"
#include "common/base/quantity.h"
#include "common/base/text.h"
#include "common/model/pools/pool.h"
#include "common/model/trust/token.h"
#include "common/model/typed_port.h"
#include "tests/support/suite.h"

#define N(rows) (sizeof(rows) / sizeof *(rows))

START_TEST(quantities_are_read_as_other_tools_print_them)
{
	static const struct {
		enum unit unit;
		const char *text;
		uint64_t want;
	} rows[] = {
		{ UNIT_PLAIN, "007", 7 },
		{ UNIT_PLAIN, "80.0", 80 },
		{ UNIT_PLAIN, "1e+09", 1000000000 },
		{ UNIT_PLAIN, "1.2345678E7", 12345678 },
		{ UNIT_PLAIN, "1_000_000", 1000000 },
		{ UNIT_PLAIN, "18446744073709551615", UINT64_MAX },
		{ UNIT_PLAIN, "1.00000000000000000000000000000000000000000000000000", 1 },
		{ UNIT_PLAIN, "0e99999999999999999999", 0 },
		{ UNIT_AS, "65_001", 65001 },
		{ UNIT_AS, "64086.0", 4199940096 },
		{ UNIT_AS, "AS1.10", 65546 },
		{ UNIT_AS, "65535.65535", UINT32_MAX },
		{ UNIT_AS, "4200000000.0", 4200000000 },
		{ UNIT_COUNT, "64Ki", 65536 },
		{ UNIT_COUNT, " 20K\n", 20000 },
		{ UNIT_PER_SECOND, "1.5 Mpps", 1500000 },
		{ UNIT_PER_SECOND, "500/s", 500 },
		{ UNIT_BITS_PER_SECOND, "1.5G", 1500000000 },
		{ UNIT_BITS_PER_SECOND, "1.250G", 1250000000 },
		{ UNIT_BITS_PER_SECOND, "100Mi", 104857600 },
		{ UNIT_BITS_PER_SECOND, "100mbit", 100000000 },
		{ UNIT_BITS_PER_SECOND, "1000Mb/s", 1000000000 },
		{ UNIT_BITS_PER_SECOND, "9.41 Gbits/sec", 9410000000 },
		{ UNIT_BITS_PER_SECOND, "1Gibit", 1073741824 },
		{ UNIT_PERCENT, "50%", 50 },
		{ UNIT_BYTES, "1.5k", 1536 },
		{ UNIT_MIB, "64", 64 },
		{ UNIT_MIB, "64MB", 64 },
		{ UNIT_MIB, "1.5Gi", 1536 },
		{ UNIT_MS, "250", 250 },
		{ UNIT_MS, "1m0.5s", 60500 },
		{ UNIT_MS, "2000\xc2\xb5s", 2 },
		{ UNIT_SECONDS, "90", 90 },
		{ UNIT_SECONDS, "1h30m", 5400 },
		{ UNIT_SECONDS, "24h0m0s", 86400 },
		{ UNIT_SECONDS, "1h 30min", 5400 },
		{ UNIT_SECONDS, ".5h", 1800 },
		{ UNIT_SECONDS, "1 week 2 days", 777600 },
		{ UNIT_DAYS, "30", 30 },
		{ UNIT_DAYS, "8760h0m0s", 365 },
		{ UNIT_TIMEOUT_MS, "30", 30000 },
		{ UNIT_TIMEOUT_MS, "2.5", 2500 },
		{ UNIT_TIMEOUT_MS, "500ms", 500 },
	};
	for (size_t i = 0; i < N(rows); i++) {
		struct error err = { 0 };
		uint64_t value = 0;
		ck_assert_msg(quantity_parse(rows[i].text, rows[i].unit, 0, UINT64_MAX, &value, &err) == 0, "%s", err.text);
		ck_assert_msg(value == rows[i].want, "%s is %llu", rows[i].text, (unsigned long long)value);
	}
}
END_TEST

START_TEST(an_unclear_quantity_is_refused_with_its_cause)
{
	static const struct {
		enum unit unit;
		const char *text;
		const char *want;
	} rows[] = {
		{ UNIT_PLAIN, "", "must be 1 to 7200, got \"\"" },
		{ UNIT_PLAIN, "1k", "must be 1 to 7200" },
		{ UNIT_PLAIN, "0x50", "must be 1 to 7200" },
		{ UNIT_PLAIN, "1 000", "must be 1 to 7200" },
		{ UNIT_PLAIN, "1.000", "thousands" },
		{ UNIT_PLAIN, "1,5", "a point" },
		{ UNIT_PLAIN, "-1", "negative" },
		{ UNIT_PLAIN, "18446744073709551617", "too large" },
		{ UNIT_PLAIN, "340282366920938463463374607431768211457", "too many digits" },
		{ UNIT_PLAIN, "1e4294967297", "too large" },
		{ UNIT_PLAIN, "1e-400", "precise" },
		{ UNIT_COUNT, "1k500", "like 500, 20k" },
		{ UNIT_COUNT, "1\xc2\xa0k", "non-ASCII" },
		{ UNIT_COUNT, "1000m", "a thousandth" },
		{ UNIT_COUNT, "0.1Ki", "precise" },
		{ UNIT_PER_SECOND, "1kbps", "like 500, 20k" },
		{ UNIT_BITS_PER_SECOND, "1kB/s", "bytes" },
		{ UNIT_MIB, "512Ki", "must be 1Mi to 7200Mi" },
		{ UNIT_SECONDS, "3h", "must be 1s to 2h, got \"3h\"" },
		{ UNIT_SECONDS, "0s", "must be 1s to 2h" },
		{ UNIT_SECONDS, "1h30", "like 90s or 1h30m" },
		{ UNIT_SECONDS, "1:30", "like 90s or 1h30m" },
		{ UNIT_SECONDS, "h", "like 90s or 1h30m" },
		{ UNIT_SECONDS, "1h-5m", "like 90s or 1h30m" },
		{ UNIT_SECONDS, "1M", "months" },
		{ UNIT_SECONDS, "1500ms", "precise" },
		{ UNIT_SECONDS, "213503982334602d", "must be 1s to 2h" },
	};
	for (size_t i = 0; i < N(rows); i++) {
		struct error err = { 0 };
		uint64_t value = 77;
		ck_assert_msg(quantity_parse(rows[i].text, rows[i].unit, 1, 7200, &value, &err) == ERR_INVALID, "%s",
		              rows[i].text);
		ck_assert_msg(strstr(err.text, rows[i].want) != NULL && value == 77, "%s", err.text);
	}
}
END_TEST

START_TEST(a_name_gives_its_unit)
{
	static const struct {
		const char *name;
		enum unit want;
	} rows[] = {
		{ "drain_s", UNIT_SECONDS },      { "--ttl", UNIT_SECONDS },
		{ "syn_per_s", UNIT_PER_SECOND }, { "burst_ms", UNIT_MS },
		{ "max_days", UNIT_DAYS },        { "--egress-bps", UNIT_BITS_PER_SECOND },
		{ "pps", UNIT_PER_SECOND },       { "--max-mb", UNIT_MIB },
		{ "max_flows", UNIT_COUNT },      { "--max-vips", UNIT_COUNT },
		{ "port", UNIT_PLAIN },           { "as", UNIT_AS },
		{ "--if-version", UNIT_PLAIN },   { "--affinity-timeout", UNIT_SECONDS },
	};
	for (size_t i = 0; i < N(rows); i++)
		ck_assert_msg(quantity_unit_of(rows[i].name) == rows[i].want, "%s", rows[i].name);
}
END_TEST

START_TEST(each_field_is_named_after_its_unit)
{
	static const struct {
		const char *text;
		enum unit unit;
	} units[] = { { "s", UNIT_SECONDS }, { "ms", UNIT_MS }, { "bit/s", UNIT_BITS_PER_SECOND }, { "%", UNIT_PERCENT } };
	const struct record *const records[] = { &vip_record,        &endpoint_record,    &probe_record,
		                                     &vip_limits_record, &snat_policy_record, &settings_record };
	for (size_t r = 0; r < N(records); r++)
		for (const struct field *f = records[r]->fields; f < records[r]->fields + records[r]->n_fields; f++)
			for (size_t u = 0; f->type == FIELD_NUMBER && f->name != NULL && u < N(units); u++) {
				const bool has_unit = f->unit != NULL && strcmp(f->unit, units[u].text) == 0;
				ck_assert_msg(has_unit == (quantity_unit_of(f->name) == units[u].unit), "%s", f->name);
			}
}
END_TEST

START_TEST(lists_are_read_as_other_tools_print_them)
{
	static const char *const rows[][2] = {
		{ "", "" },
		{ " , ", "" },
		{ "mux, agent", "mux|agent|" },
		{ "a b\r\nc,,d,", "a|b|c|d|" },
		{ "[a b]", "a|b|" },
		{ "[\n  \"a\",\n  \"b\",\n]", "a|b|" },
		{ "['a', 'b']", "a|b|" },
		{ "[::1],[2001:db8::]/64,[::2]-[::3]", "[::1]|[2001:db8::]/64|[::2]-[::3]|" },
		{ "[[::1]:80 [::2]]", "[::1]:80|[::2]|" },
		{ "[2001:db8::/32,10.0.0.1]", "2001:db8::/32|10.0.0.1|" },
		{ "[10.0.0.1]:7400", "[10.0.0.1]:7400|" },
		{ "web[1-3]", "web[1-3]|" },
		{ "[]", "[]|" },
		{ "\"\"", "\"\"|" },
	};
	for (size_t i = 0; i < N(rows); i++) {
		char got[128] = "";
		for (struct list_reader l = { .rest = rows[i][0] }; list_next(&l);)
			(void)text_format(got + strlen(got), sizeof got - strlen(got), "%s|", l.item);
		ck_assert_str_eq(got, rows[i][1]);
	}
	static const char *const gaps[] = { "", " ", "a,", ",a", "a, ,b", "[]", "[\"a\", \"\"]" };
	for (size_t i = 0; i < N(gaps); i++)
		ck_assert_msg(list_check_complete(gaps[i], NULL) == ERR_INVALID, "%s", gaps[i]);
	ck_assert_int_eq(list_check_complete("a, b c", NULL), 0);
}
END_TEST

START_TEST(roles_and_pools_use_the_common_parsers)
{
	uint32_t roles = 0;
	ck_assert_int_eq(join_roles_parse("mux, Agent", &roles, NULL), 0);
	ck_assert_uint_eq(roles, 1u << JOIN_MUX | 1u << JOIN_AGENT);
	ck_assert_int_eq(join_roles_parse("mux,", &roles, NULL), ERR_INVALID);
	struct pool pool = { 0 };
	ck_assert_int_eq(pool_parse_ranges(&pool, "[2001:db8::1] [2001:db8::5]-[2001:db8::9], [2001:db8:1::]/120", NULL),
	                 0);
	ck_assert_uint_eq(pool.n_ranges, 3);
	ck_assert_uint_eq(addr_range_size(&pool.ranges[1]), 5);
	ck_assert_int_eq(pool_parse_ranges(&pool, "192.0.2.10 - 192.0.2.19 192.0.2.30", NULL), 0);
	ck_assert_uint_eq(pool.n_ranges, 5);
	ck_assert_uint_eq(addr_range_size(&pool.ranges[3]), 10);
	ck_assert_int_eq(pool_parse_ranges(&pool, "192.0.2.40 -192.0.2.49", NULL), ERR_INVALID);
	ck_assert_int_eq(pool_parse_ranges(&pool, "192.0.2.40, - 192.0.2.49", NULL), ERR_INVALID);
	struct error err;
	ck_assert_int_eq(pool_parse_ranges(&pool, "192.0.2.0/255.255.255.0", &err), ERR_INVALID);
	ck_assert_ptr_nonnull(strstr(err.text, "netmask"));
	fields_release(&pool_record, &pool);
}
END_TEST

START_TEST(ports_are_read_as_kubectl_and_docker_print_them)
{
	static const char *const rows[][2] = {
		{ "80", "80 0 0 0" },
		{ "53/UDP", "53 0 0 17" },
		{ "80:30080/TCP", "80 0 30080 6" },
		{ "8080->80/tcp", "8080 0 80 6" },
		{ "5000-5999/udp", "5000 5999 0 17" },
		{ "65536", "a port must be 1 to 65535" },
		{ "https", "a port must be 1 to 65535" },
		{ "UDP/53:5353", "53 0 5353 17" },
		{ "80\r\n", "80 0 0 0" },
		{ "udp:53", "the protocol comes last" },
		{ "53/udp:5353", "the protocol comes last" },
		{ "53/SCTP", "must be tcp or udp" },
		{ "9-8", "must ascend" },
		{ "0.0.0.0:8080->80/tcp", "takes no address" },
	};
	for (size_t i = 0; i < N(rows); i++) {
		struct error err = { 0 };
		struct typed_ports p;
		if (typed_ports_parse(rows[i][0], &p, &err) == 0)
			(void)text_format(err.text, sizeof err.text, "%u %u %u %u", p.first, p.last, p.target, p.protocol);
		ck_assert_msg(strstr(err.text, rows[i][1]) != NULL, "%s: %s", rows[i][0], err.text);
	}
}
END_TEST

START_TEST(a_host_may_have_a_port_a_protocol_or_a_url)
{
	static const char *const rows[][2] = {
		{ "web1", "<web1 0 0 >" },
		{ "web@shop:53/UDP", "<web@shop 53 17 >" },
		{ "10.1.1.11:8080", "<10.1.1.11 8080 0 >" },
		{ "2001:db8::1", "<2001:db8::1 0 0 >" },
		{ "[2001:db8::1]:80", "<2001:db8::1 80 0 >" },
		{ "[::ffff:10.0.0.1]:80", "<10.0.0.1 80 0 >" },
		{ "[10.0.0.1]:80", "<10.0.0.1 80 0 >" },
		{ "*:80", "<* 80 0 >" },
		{ "HTTPS://[2001:db8::1]/a?b", "<2001:db8::1 443 0 /a?b>" },
		{ "http://localhost:8080?b", "<localhost 8080 0 ?b>" },
		{ "udp://10.1.1.11:53", "<10.1.1.11 53 17 >" },
		{ "http://me:secret@web", "no user name or password" },
		{ "10.1.1.256:80", "is not an IP address" },
		{ "[fe80::1%eth0]:80", "the zone" },
		{ "[2001:db8::1:80", "write IPv6 as" },
		{ "10.1.1.11\r\n", "<10.1.1.11 0 0 >" },
		{ "web:", "a port must be" },
	};
	for (size_t i = 0; i < N(rows); i++) {
		char addr[IP_ADDR_TEXT_BYTES];
		struct error err = { 0 };
		struct typed_host h;
		if (typed_host_parse(rows[i][0], &h, &err) == 0)
			(void)text_format(err.text, sizeof err.text, "<%s %u %u %s>",
			                  h.has_addr ? ip_addr_format(&h.addr, addr) : h.name, typed_host_port(&h), h.protocol,
			                  h.path);
		ck_assert_msg(strstr(err.text, rows[i][1]) != NULL, "%s: %s", rows[i][0], err.text);
	}
}
END_TEST

SUITE_MAIN("values", quantities_are_read_as_other_tools_print_them, an_unclear_quantity_is_refused_with_its_cause,
           a_name_gives_its_unit, each_field_is_named_after_its_unit, lists_are_read_as_other_tools_print_them,
           roles_and_pools_use_the_common_parsers, ports_are_read_as_kubectl_and_docker_print_them,
           a_host_may_have_a_port_a_protocol_or_a_url)
