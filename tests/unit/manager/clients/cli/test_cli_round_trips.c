// What anantactl prints, it reads. And a change that names a part of an object does not drop the rest in silence.
#include <jansson.h>
#include <stdlib.h>

#include "common/base/text.h"
#include "manager/clients/cli/shell/dispatch.h"
#include "tests/support/suite.h"
#include "tests/unit/manager/cluster.h"
#include "tests/unit/manager/ctl.h"

#define RUN(command, ...) CHECK_RUN("cd $DIR; " command, __VA_ARGS__)
#define CREATE "ctl vip create web --port 80 --to vm1 --wait=1 "
#define UNSERVED 3 // the exit code of `vip create` without a mux
#define PLAIN "echo 'snat: {quarantine_s: 120}' | "
#define WEB                                                                                                       \
	"echo '{vip: 203.0.113.64, name: web, tenant: default, endpoints: [{name: w, protocol: tcp, port: 80, dips: " \
	"[{dip: 10.1.1.11, port: 80}]}]}' >web.yaml; "

static struct cluster cluster;

// With the settings of a site that `init` has made.
static void begin(void)
{
	cluster_begin(&cluster, 1);
	(void)cluster_leader(&cluster);
	setenv("ANANTA_MANAGERS", cluster.managers[0].api, 1);
	setenv("DIR", cluster.dir, 1);
	RUN("ctl settings set walls.link_local=closed vips.announce=segment && ctl host set host1 --address 10.0.0.21 && "
	    "ctl host attach host1 --name vm1 --dip 10.1.1.11 --interface vm1 && ctl pool create public 203.0.113.64/26 && "
	    "ctl pool create default 203.0.113.128/26",
	    0, "pool default");
}

START_TEST(the_settings_of_a_site_are_read_as_they_are_printed)
{
	begin();
	RUN("ctl settings show -o json | ctl settings apply -f - --dry-run", 0, "unchanged");
	RUN("ctl settings show -o json | ctl apply -f - --dry-run", 0, "");
	RUN("ctl settings show -o json | ctl vip check -", 0, "");
	RUN("ctl export out && ctl settings apply -f out/settings.json --dry-run", 0, "unchanged");
	RUN("echo 'vips: {announce: segment}' | ctl vip check -", 0, "");
	RUN("echo '{\"vips\": {}}' | ctl apply -f - --prune", 2, "vips: must be a list");
	RUN("echo '{\"vips\": []}' | ctl settings apply -f -", 2, "holds VIPs");
	RUN("echo '{\"vips\": null}' | ctl settings apply -f -", 2, "holds VIPs");
	cluster_end(&cluster);
}
END_TEST

START_TEST(plain_settings_keep_what_init_has_chosen)
{
	static const char kept[] = "closed segment";
	begin();
#define CHOSEN "ctl settings show -o json | jq -r '.walls.link_local + \" \" + .vips.announce'"
	RUN(PLAIN "ctl settings apply -f - && " CHOSEN, 0, "quarantine_s", kept);
	RUN(PLAIN "ctl apply -f - --dry-run", 0, "");
	RUN("echo 'keys: {rotate_s: 600}' | ctl apply -f - && " CHOSEN, 0, "rotate_s", kept);
	RUN("echo 'walls: {link_local: open}' | ctl settings apply -f - && ctl settings show", 0, "opens", "segment");
	RUN("echo 'vips: {announce: bgp}' | ctl settings apply -f - && ! ctl settings show | grep segment", 0, "applied");
	cluster_end(&cluster);
}
END_TEST

START_TEST(a_vip_keeps_its_pool)
{
	static const char in_pool[] = "\"pool\": \"public\"";
	begin();
	RUN(CREATE "--pool public", UNSERVED, "203.0.113.64 created");
	RUN(CREATE "--port 81 --replace --address 203.0.113.64; ctl export", 0, "replaced", in_pool);
	RUN(CREATE "--port 82 --replace; ctl export", 0, "203.0.113.64 replaced", in_pool);
	RUN(WEB "ctl vip apply -f web.yaml && ctl export", 0, "stays in pool", in_pool);
	RUN("ctl vip plan -f web.yaml", 0, "stays in pool", "--take-over");
	RUN("ctl apply -f web.yaml && ctl export", 0, "stays in pool", in_pool);
	RUN("ctl pool delete public", 1, "--take-over");
	RUN("ctl vip plan -f web.yaml --take-over", 4, "leaves pool \"public\"");
	RUN("ctl apply -f web.yaml --take-over && ctl pool delete public", 0, "leaves pool \"public\"");
	cluster_end(&cluster);
}
END_TEST

START_TEST(a_replacement_names_what_it_drops)
{
	begin();
	RUN(CREATE "--labels env=prod --when-all-down refuse --probe http/healthz", UNSERVED, "created");
	RUN(CREATE "--replace", UNSERVED, "omitted labels, when_all_down\n");
	RUN("ctl vip show web -o json", 0, "/healthz");
	RUN("! " CREATE "--replace --labels env=test --probe http 2>&1 | grep omitted", 0, "");
#define ATTACH "ctl host attach host1 --name vm2 --dip 10.1.1.12 --interface vm2 "
	RUN(ATTACH "--tenant shop --dns 10.0.0.53 --gateway 10.1.1.1/24", 0, "attached");
	RUN(ATTACH "--gateway 10.1.1.1/24", 0, "omitted dns\n");
	RUN(ATTACH "--egress-pps 1000", 0, "omitted gateway, tenant\n");
	RUN("ctl vip give 198.51.100.1 10.1.1.12 --tenant shop --as-is --direct && ctl vip give 198.51.100.1 10.1.1.13", 0,
	    "as_is is no longer set", "direct is no longer set");
	cluster_end(&cluster);
}
END_TEST

static void check_json(const char *command, bool may_fail)
{
	char line[512];
	(void)text_format(line, sizeof line, "cd $DIR; ctl %s -o json 2>/dev/null </dev/null", command);
	const int code = ctl_run(line);
	json_t *output = json_loads(ctl_output, 0, NULL);
	ck_assert_msg(code < 128, "%s: exit %d", command, code);
	ck_assert_msg(output != NULL || (may_fail && code != 0 && ctl_output[0] == '\0'), "%s: %s", command, ctl_output);
	json_decref(output);
}

#define ODD "\"$(printf 'caf\\351\\033\"')\""

START_TEST(every_view_prints_valid_json_whatever_its_operand_holds)
{
	char name[COMMAND_NAME_BYTES];
	char line[256];
	uint32_t n = 0;
	begin();
	RUN(CREATE, UNSERVED, "created");
	for (const struct command *const *group = dispatch_table; *group != NULL; group++) {
		for (const struct command *c = *group; c->noun != NULL; c++) {
			if (c->verb == NULL || (strcmp(c->verb, "list") != 0 && strcmp(c->verb, "show") != 0))
				continue;
			(void)text_format(line, sizeof line, "%s %s", command_name(c, name), c->operands != NULL ? ODD : "");
			check_json(line, c->operands != NULL || *group == context_commands);
			n++;
		}
	}
	ck_assert_uint_gt(n, 20);
	check_json("pki init " ODD, false);
	check_json("pki show " ODD, false);
	check_json("vip check " ODD "/ca.crt", false);
	RUN("mkdir " ODD "/ananta && echo '{\"managers\": [\"127.0.0.1:1\"]}' >" ODD "/ananta/context.json && "
	    "ln -s $ANANTA_TLS " ODD "/ananta/tls && XDG_CONFIG_HOME=$DIR/" ODD " ctl context show -o json",
	    0, "\"file\": ");
	RUN("ctl doctor --local m1.json -o json | grep -c m1.json >plain; cp m1.json " ODD
	    "/m.json; ctl doctor --local " ODD "/m.json -o json | grep -c caf >odd; "
	    "cmp plain odd && grep -vx 0 odd",
	    0, "");
	cluster_end(&cluster);
}
END_TEST

SUITE_MAIN("cli round trips", the_settings_of_a_site_are_read_as_they_are_printed,
           plain_settings_keep_what_init_has_chosen, a_vip_keeps_its_pool, a_replacement_names_what_it_drops,
           every_view_prints_valid_json_whatever_its_operand_holds)
