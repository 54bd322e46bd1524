// The limits that the manual states for configuration files and documents: the last value is accepted, and the next one is refused.
// The figures are the manual's, and on purpose not the product's constants.
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "common/io/os/utc.h"
#include "hostagent/io/config.h"
#include "manager/config/config.h"
#include "manager/clients/documents/settings_json.h"
#include "manager/clients/documents/vip_json.h"
#include "mux/io/config.h"
#include "tests/support/suite.h"

// `fields` replace those of a valid document. ' is ", # the value, ~ so many letters, and <...> a list of so many items.
// In an item, @ is its number from 1, and $ the same as two bytes of an address.
struct limit {
	const char *fields;
	uint64_t least; // 0: not tested
	uint64_t most; // likewise
};

static struct error err;

static void put_char(FILE *out, char c, uint64_t n)
{
	if (c == '#' || c == '@')
		fprintf(out, "%llu", (unsigned long long)n);
	else if (c == '$')
		fprintf(out, "%u.%u", (unsigned)n >> 8, (unsigned)n & 255);
	else if (c == '~')
		while (n-- > 0)
			fputc('x', out);
	else
		fputc(c == '\'' ? '"' : c, out);
}

static json_t *expand(const char *fields, uint64_t n)
{
	char *text;
	size_t n_bytes;
	FILE *out = open_memstream(&text, &n_bytes);
	fputc('{', out);
	for (const char *at = fields; *at != '\0'; at++) {
		if (*at != '<') {
			put_char(out, *at, n);
			continue;
		}
		for (uint64_t i = 1; i <= n; i++) {
			for (const char *item = at + 1; *item != '>'; item++)
				put_char(out, *item, i);
			fputs(i < n ? "," : "", out);
		}
		at += strcspn(at, ">");
	}
	fputc('}', out);
	fclose(out);
	json_t *root = json_loads(text, 0, NULL);
	ck_assert_msg(root != NULL, "no JSON: %s", fields);
	free(text);
	return root;
}

static void check_value(int (*read_document)(json_t *), const char *base, const char *fields, uint64_t n, bool is_valid)
{
	json_t *root = expand(base, 0);
	ck_assert_int_eq(json_object_update_new(root, expand(fields, n)), 0);
	const int code = read_document(root);
	ck_assert_msg((code == 0) == is_valid, "%s with %llu: %s", fields, (unsigned long long)n,
	              code == 0 ? "accepted" : err.text);
	json_decref(root);
}

static void check_limits(int (*read_document)(json_t *), const char *base, const struct limit *limits)
{
	for (const struct limit *l = limits; l->fields != NULL; l++) {
		for (uint64_t beyond = 0; beyond < 2; beyond++) {
			if (l->least != 0)
				check_value(read_document, base, l->fields, l->least - beyond, beyond == 0);
			if (l->most != 0)
				check_value(read_document, base, l->fields, l->most + beyond, beyond == 0);
		}
	}
}

static int read_node(json_t *root)
{
	static struct mux_config mux;
	static struct agent_file_config agent;
	char path[32];
	const int fd = memfd_create("config", 0);
	ck_assert_int_eq(json_dumpfd(root, fd, 0), 0);
	snprintf(path, sizeof path, "/proc/self/fd/%d", fd);
	const int code = json_object_get(root, "routes") != NULL ? mux_config_read(path, &mux, &err)
	                                                         : agent_file_config_read(path, &agent, &err);
	close(fd);
	return code;
}

#define NODE                                                                                               \
	"'name':'n','address':'10.0.0.99/24','uplink':{'interface':'eth0'},'tap':'t','gateways':['10.0.0.1']," \
	"'managers':['10.0.1.1:7400'],'state_dir':'/s',"
#define MUX NODE "'routes':{'interface':'vip0','table':100}"
#define AGENT NODE "'local_socket':'/a'"
#define BGP(peers) "'bgp':{'as':1,'file':'/b','control':'/c','peers':[" peers "]}"

START_TEST(the_configurations_of_muxes_and_agents_have_their_stated_limits)
{
	static const struct limit both[] = {
		{ "'gateways':[<'10.0.0.@'>]", 1, 16 },
		{ "'managers':[<'10.0.1.@:7400'>]", 1, 9 },
		{ "'workers':#", 1, 16 },
		{ "'eal':[<'-v'>]", 0, 16 },
		{ "'mtu':#", 576, 9000 },
		{ "'watchdog_ms':#", 300, 60000 },
		{ 0 },
	};
	static const struct limit mux[] = {
		{ "'max_pins':#", 0, 16777216 },
		{ "'encap_sources':['10.0.4.0/#']", 28, 31 },
		{ BGP("<{'name':'r@','address':'10.0.0.@','as':2}>"), 1, 16 },
		{ BGP("{'name':'r','address':'10.0.0.1','as':2,'password':'~'}"), 0, 80 },
		{ 0 },
	};
	static const struct limit agent[] = { { "'max_vms':#", 1, 1024 }, { "'max_flows':#", 1024, 0 }, { 0 } };
	check_limits(read_node, MUX, both);
	check_limits(read_node, MUX, mux);
	check_limits(read_node, AGENT, both);
	check_limits(read_node, AGENT, agent);
}
END_TEST

static int read_manager(json_t *root)
{
	static struct manager_config config;
	return manager_config_read(root, &config, &err);
}

START_TEST(the_configuration_of_a_manager_has_its_stated_limits)
{
	static const struct limit limits[] = {
		{ "'cluster':[<{'id':@,'api':'10.0.0.@:7400','raft':'10.0.0.@:7401'}>]", 1, 9 },
		{ "'heartbeat_ms':#", 5, 10000 },
		{ "'heartbeat_ms':50,'election_ms':#", 250, 0 },
		{ 0 },
	};
	check_limits(read_manager,
	             "'id':1,'data_dir':'/d','cluster':[{'id':1,'api':'10.0.0.1:7400','raft':'10.0.0.1:7401'}]", limits);
}
END_TEST

static int read_vip(json_t *root)
{
	struct vip_config *vip = NULL;
	const int code = vip_json_read(root, "", &vip, &err);
	vip_config_destroy(vip);
	return code;
}

#define WEB(more) "'endpoints':[{'name':'w','protocol':'tcp','port':80," more "}]"
#define DIPS "'dips':[<{'dip':'10.1.$','port':80}>]"

START_TEST(a_vip_has_its_stated_limits)
{
	static const struct limit limits[] = {
		{ "'tenant':'~'", 1, 63 },
		{ "'endpoints':[<{'name':'e@','protocol':'tcp','port':@,'dips':[]}>]", 1, 256 },
		{ "'endpoints':[<{'name':'e@','protocol':'tcp','ports':'@0-@9','dips':[]}>]", 0, 16 },
		{ WEB(DIPS), 0, 4096 },
		{ "'snat':{'dips':[<'10.1.$'>]}", 0, 4096 },
		{ WEB(DIPS "},{'name':'x','protocol':'udp','port':80," DIPS) ",'snat':{'dips':['10.2.0.1','10.2.0.2']}", 0,
		  (8192 - 2) / 2 },
		{ WEB("'dips':[],'allow':[<'198.18.$/32'>]"), 0, 16384 },
		{ WEB("'dips':[],'allow':[<'198.18.$/32'>],'deny':[<'198.19.$/32'>]"), 0, 16384 / 2 },
		{ WEB("'dips':[{'dip':'10.1.0.1','port':80,'weight':#}]"), 0, 1000 },
		{ 0 },
	};
	check_limits(read_vip, "'vip':'203.0.113.1','tenant':'t'," WEB("'dips':[]"), limits);
}
END_TEST

static int read_settings(json_t *root)
{
	struct settings_patch settings;
	return settings_json_read(root, "", &settings, &err);
}

START_TEST(the_settings_have_their_stated_limits)
{
	static const struct limit limits[] = {
		{ "'snat':{'never':[<'10.@.0.0/16'>]}", 0, 16 },
		{ "'fastpath':{'prefixes':[<'198.18.@.0/24'>]}", 0, 16 },
		{ "'walls':{'prefixes':[<'10.@.0.0/16'>]}", 0, 8 },
		{ "'walls':{'open':[<{'prefix':'10.0.0.@/32','protocol':'udp','ports':'53'}>]}", 0, 12 },
		{ "'walls':{'blocked':[<{'prefix':'10.0.0.@/32'}>]}", 0, 12 },
		{ "'walls':{'exempt':[<{'prefix':'10.0.0.@/32'}>]}", 0, 12 },
		{ "'hosts':{'prefixes':[<'10.@.0.0/16'>]}", 0, 8 },
		{ 0 },
	};
	check_limits(read_settings, "", limits);
}
END_TEST

START_TEST(a_time_may_be_five_minutes_ahead)
{
	uint64_t ms;
	ck_assert_int_eq(utc_parse_past("1800000300", 1800000000000, &ms, &err), 0);
	ck_assert_int_ne(utc_parse_past("1800000301", 1800000000000, &ms, &err), 0);
}
END_TEST

SUITE_MAIN("stated-limits", the_configurations_of_muxes_and_agents_have_their_stated_limits,
           the_configuration_of_a_manager_has_its_stated_limits, a_vip_has_its_stated_limits,
           the_settings_have_their_stated_limits, a_time_may_be_five_minutes_ahead)
