// A protection goes only when the input names it: each protection of a VIP meets each command that changes a VIP.
#include <jansson.h>
#include <stdcountof.h>
#include <stdio.h>
#include <unistd.h>

#include "manager/clients/cli/shell/command_row.h"
#include "manager/clients/cli/shell/dispatch.h"
#include "tests/support/suite.h"
#include "tests/unit/manager/cluster.h"
#include "tests/unit/manager/ctl.h"

static struct cluster cluster;

static const struct protection {
	const char *field;
	const char *value;
	const char *removal;
	bool is_limit;
} protections[] = {
	{ "allow", "[192.0.2.0/24]", "[]", false },
	{ "deny", "[192.0.2.0/24]", "[]", false },
	{ "pps", "1000", "none", true },
	{ "bps", "1000000", "none", true },
	{ "syn_per_s", "100", "none", true },
};

enum outcome { KEEPS, REFUSES, REFUSES_LIST, REMOVES };

// The files *.yaml omit the protection, except that named.yaml names its removal. $FIELD is its path.
static const struct {
	const char *line;
	enum outcome outcome;
} commands[] = {
	{ "apply -f same.yaml", REFUSES },
	{ "apply -f same.yaml --prune", REFUSES },
	{ "apply -f named.yaml", REMOVES },
	{ "vip plan -f same.yaml", REFUSES },
	{ "vip apply -f same.yaml", REFUSES },
	{ "vip apply -f same.yaml --take-over", REFUSES },
	{ "vip apply -f moved.yaml", REFUSES },
	{ "vip apply -f range.yaml", REFUSES },
	{ "vip apply -f vm.yaml", REFUSES },
	{ "vip apply -f added.yaml", REFUSES_LIST },
	{ "vip apply -f named.yaml", REMOVES },
	{ "vip edit web", REFUSES },
	{ "vip set web endpoints+=81:8080", KEEPS },
	{ "vip set web endpoints+=53/udp,9000-9100", KEEPS },
	{ "vip set web endpoints=81:8080", KEEPS },
	{ "vip set web 'endpoints[80].port=81'", KEEPS },
	{ "vip set web 'endpoints+={name: b, protocol: tcp, port: 81, dips: []}'", REFUSES_LIST },
	{ "vip set web 'endpoints[80]={name: a, protocol: tcp, port: 80, dips: []}'", REFUSES_LIST },
	{ "vip set web --probe tcp", KEEPS },
	{ "vip set web $FIELD=-", REMOVES },
	{ "vip create web --tenant shop --address 203.0.113.10 --port 80,81 --to 10.1.1.12 --replace --wait=1", KEEPS },
	{ "vip add-backend web 10.1.1.12", KEEPS },
	{ "vip remove-backend web 10.1.1.11", KEEPS },
	{ "vip give 203.0.113.10 10.1.1.11", REFUSES_LIST },
	{ "vip policy web --on-overload divert", KEEPS },
	{ "vip rollback web --to $(cat open.version)", REMOVES },
};

// These leave the VIP's document alone, or leave nothing to reach.
static const char harmless[] = " reserve take move blackhole divert restore delete ";

static void begin(void)
{
	cluster_begin(&cluster, 1);
	(void)cluster_leader(&cluster);
	setenv("ANANTA_MANAGERS", cluster.managers[0].api, 1);
	cluster_must(&cluster, "host host1 10.0.0.21");
	cluster_must(&cluster, "dip 10.1.1.12 host1 vm2 if2 02:00:00:00:00:02");
	setenv("VISUAL", "cp same.yaml", 1);
	ck_assert_int_eq(chdir(cluster.dir), 0);
}

static void write_document(const char *path, const char *limits, const char *lists, const char *ports, const char *more)
{
	FILE *file = fopen(path, "w");
	ck_assert_ptr_nonnull(file);
	fprintf(file, "{%s vip: 203.0.113.10, tenant: shop, name: web, ", limits);
	if (ports != nullptr)
		fprintf(file, "endpoints: [{%s name: a, protocol: tcp, %s}%s]}\n", lists, ports, more);
	else
		fputs("vm: {dip: 10.1.1.11}}\n", file);
	ck_assert_int_eq(fclose(file), 0);
}

#define PORT(n) "port: " #n ", dips: [{dip: 10.1.1.11, port: 8080}]"

static void write_guarded(const char *path, const struct protection *p, const char *value, const char *more)
{
	char text[128];
	text_format(text, sizeof text, p->is_limit ? "limits: {%s: %s}," : "%s: %s,", p->field, value);
	write_document(path, p->is_limit ? text : "", p->is_limit ? "" : text, PORT(80), more);
}

// Returns true if the protection covers everything that the VIP serves.
static bool is_protected(const struct protection *p)
{
	CHECK_RUN("ctl vip show 203.0.113.10 -o json 2>/dev/null", 0, "");
	json_auto_t *vip = json_loads(ctl_output, 0, nullptr);
	const json_t *endpoints = json_object_get(vip, "endpoints");
	if (p->is_limit)
		return json_object_get(json_object_get(vip, "limits"), p->field) != nullptr;
	for (size_t i = 0; i < json_array_size(endpoints); i++)
		if (json_object_get(json_array_get(endpoints, i), p->field) == nullptr)
			return false;
	return json_object_get(vip, "vm") == nullptr;
}

static void try_command(const struct protection *p, const char *line, enum outcome outcome)
{
	char command[256];
	CHECK_RUN("ctl vip delete 203.0.113.10 >/dev/null 2>&1; "
	          "ctl vip apply -f same.yaml -o json | sed -n 's/^  \"version\": \\([0-9]*\\).*/\\1/p' >open.version && "
	          "ctl vip apply -f guarded.yaml",
	          0, "applied");
	text_format(command, sizeof command, "ctl %s", line);
	const int code = ctl_run(command);
	const bool refuses = outcome == REFUSES || (outcome == REFUSES_LIST && !p->is_limit);
	const bool was_refused = code == 1 || code == 2; // a VIP without muxes is never served, which has another code
	ck_assert_msg(was_refused == refuses, "%s, %s: exit %d: %s", p->field, line, code, ctl_output);
	ck_assert_msg(!refuses || strstr(ctl_output, p->field) != nullptr, "%s, %s: %s", p->field, line, ctl_output);
	ck_assert_msg(is_protected(p) == (outcome != REMOVES), "%s, %s: %s", p->field, line, ctl_output);
}

START_TEST(a_protection_of_a_vip_goes_only_when_the_input_names_it)
{
	char path[32];
	begin();
	write_document("same.yaml", "", "", PORT(80), "");
	write_document("moved.yaml", "", "", PORT(81), "");
	write_document("range.yaml", "", "", "ports: all, dips: [{dip: 10.1.1.11}]", "");
	write_document("vm.yaml", "", "", nullptr, "");
	for (const struct protection *p = protections; p < protections + countof(protections); p++) {
		write_guarded("guarded.yaml", p, p->value, "");
		write_guarded("added.yaml", p, p->value, ", {name: b, protocol: tcp, " PORT(81) "}");
		write_guarded("named.yaml", p, p->removal, "");
		text_format(path, sizeof path, "%s%s", p->is_limit ? "limits." : "", p->field);
		setenv("FIELD", path, 1);
		for (size_t i = 0; i < countof(commands); i++)
			try_command(p, commands[i].line, commands[i].outcome);
	}
	cluster_end(&cluster);
}
END_TEST

START_TEST(every_command_that_changes_a_vip_is_tried)
{
	char text[64];
	EACH_COMMAND (c, dispatch_table) {
		if (strcmp(c->noun, "vip") != 0 || c->verb == nullptr || c->effect != CHANGES)
			continue;
		text_format(text, sizeof text, " %s ", c->verb);
		bool is_known = strstr(harmless, text) != nullptr;
		for (size_t i = 0; i < countof(commands); i++)
			is_known |= strstr(commands[i].line, text) == commands[i].line + strlen("vip");
		ck_assert_msg(is_known, "vip %s", c->verb);
	}
}
END_TEST

START_TEST(a_new_port_inherits_the_list_of_its_service_and_a_list_keeps_its_last_prefix)
{
	begin();
	write_document("a.yaml", "", "", PORT(80),
	               ", {name: b, protocol: tcp, port: 90, allow: [192.0.2.0/24], dips: [{dip: 10.1.1.11, port: 22}]}");
	CHECK_RUN("ctl vip apply -f a.yaml && ctl vip set web endpoints+=81:8080,91:22", 0, "applied");
	CHECK_RUN("ctl vip show web -o json | grep -c 192.0.2.0/24", 0, "2\n");
	CHECK_RUN("ctl vip set web 'endpoints[91].allow-=192.0.2.0/24'", 2, "would admit every source", "allow=-");
	CHECK_RUN("ctl vip set web 'endpoints[91].allow[192.0.2.0/24]=-'", 2, "would admit every source");
	CHECK_RUN(
		"ctl vip set web endpoints+=92:22 'endpoints[92].allow=-' && ctl vip show web -o json | grep -c 192.0.2.0/24",
		0, "\n2\n");
	cluster_end(&cluster);
}
END_TEST

START_TEST(a_floating_ip_keeps_its_list_for_its_next_vm_and_for_a_new_endpoint)
{
	begin();
	CHECK_RUN(
		"echo '{vip: 203.0.113.10, tenant: shop, name: web, vm: {dip: 10.1.1.11, allow: [192.0.2.0/24]}}' >a.yaml; "
		"ctl vip apply -f a.yaml && ctl vip give 203.0.113.10 10.1.1.12 && ctl vip show web -o json",
		0, "192.0.2.0/24");
	write_document("vm.yaml", "", "", nullptr, "");
	write_document("same.yaml", "", "", PORT(80), "");
	CHECK_RUN("ctl vip apply -f vm.yaml", 2, "vm.allow: is omitted", "`allow: []`");
	CHECK_RUN("ctl vip apply -f same.yaml", 2, "endpoints[a].allow: is omitted");
	CHECK_RUN("ctl vip set web vm.allow=-", 0, "the allow list is removed");
	cluster_end(&cluster);
}
END_TEST

SUITE_MAIN("cli_protections", a_protection_of_a_vip_goes_only_when_the_input_names_it,
           every_command_that_changes_a_vip_is_tried,
           a_new_port_inherits_the_list_of_its_service_and_a_list_keeps_its_last_prefix,
           a_floating_ip_keeps_its_list_for_its_next_vm_and_for_a_new_endpoint)
