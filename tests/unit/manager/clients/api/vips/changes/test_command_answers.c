// No command reports a change that it has not made, and `settings set` accepts what anantactl prints.
#include "tests/support/suite.h"

#include "common/model/fields.h"
#include "manager/clients/cli/shell/dispatch.h"
#include "tests/unit/manager/cluster.h"
#include "tests/unit/manager/ctl.h"

#define LINE_BYTES 1024

static struct cluster cluster;

static void begin(void)
{
	cluster_begin(&cluster, 1);
	(void)cluster_leader(&cluster);
	setenv("ANANTA_MANAGERS", cluster.managers[0].api, 1);
	setenv("DIR", cluster.dir, 1);
	setenv("VISUAL", CTL_EDITOR, 1);
	CHECK_RUN("cd $DIR; echo 'snat: {quarantine_s: 7}' >settings.yaml; "
	          "printf 'tenant: shop\\ngroup: db\\nrules: []' >db.yaml; "
	          "printf 'tenant: shop\\ngroup: db\\nrules: [{direction: in, protocol: tcp}]' >open.yaml; "
	          "printf 'pool: spare\\naddresses: [198.51.100.0/27]' >spare.yaml; "
	          "printf 'tenant: shop\\nnetwork: test\\nsubnets: [10.0.0.0/24]' >test.yaml; "
	          "printf 'tenant: shop\\nvip: 203.0.113.11\\nreserved: true' >vip.yaml; ctl vip list",
	          0, "");
}

// Each line changes what the earlier ones have left. $EARLIER is the version before the previous line.
static const char *const story[] = {
	"settings apply -f settings.yaml",
	"fastpath off",
	"settings rollback --to $EARLIER",
	"settings set fastpath.enabled=false",
	"settings edit",
	"settings reset",
	"fastpath off",
	"fastpath on",
	"settings set networks.prefixes=198.18.0.0/15 networks.resolvers=192.0.2.11 health.host_gone_ms=0",
	"resolver disable --address 192.0.2.11",
	"tenant set shop --max-vips 99",
	"grant set tenant/bank --verbs read",
	"grant delete tenant/bank",
	"gateway set gw1 --url https://192.0.2.1",
	"gateway remove gw1",
	"access revoke ci",
	"pki revoke viewer/eve",
	"pki forget viewer/eve",
	"pool create spare 198.51.100.0/28",
	"pool set spare --rest 1h",
	"pool rollback spare --to $EARLIER",
	"pool edit spare",
	"pool apply -f spare.yaml",
	"pool delete spare",
	"pool create public 203.0.113.64/26 --tenants '*'",
	"mux set mux1 --address 10.0.0.31",
	"mux set mux2 --address 10.0.0.32",
	"server drain mux1 --yes",
	"server undrain mux1",
	"mux drain mux1",
	"mux undrain mux1",
	"mux remove mux1",
	"pki admit mux/mux1",
	"server remove mux2",
	"host set host2 --address 10.0.0.22",
	"host set host3 --address 10.0.0.23",
	"host drain host3",
	"host undrain host3",
	"host evacuate host3",
	"host prefix add host3 10.7.0.0/24",
	"host remove host3",
	"host attach host1 --name vm1 --dip 10.1.1.11 --interface vm1 --tenant shop",
	"vm start vm2 host1 --dip 10.1.1.12 --interface vm2 --tenant shop",
	"dip set 10.1.1.12 --egress-pps 5000 --firewall open",
	"tenant close shop",
	"dip share 10.1.1.100 --between vm1,vm2",
	"dip unshare 10.1.1.100",
	"vip apply -f vip.yaml",
	"vip reserve mail --pool public --tenant shop",
	"vip create web --port 80 --to vm1 --pool public --wait=1",
	"vip policy web --on-overload divert",
	"vip rollback web --to $EARLIER",
	"vip add-backend web vm2",
	"dip drain 10.1.1.12",
	"dip undrain 10.1.1.12",
	"vip remove-backend web vm2",
	"vip set web --serve holder",
	"vip edit web",
	"vip blackhole 203.0.113.11",
	"vip divert 203.0.113.11",
	"vip restore 203.0.113.11",
	"vip delete 203.0.113.11",
	"vip give 203.0.113.50 vm2",
	"vip take 203.0.113.50",
	"vm move vm2 host2 --interface vm2",
	"vm delete vm2",
	"vm stop vm1 host1 --dip 10.1.1.11",
	"host detach host1 --dip 10.1.1.11",
	"group apply -f db.yaml",
	"apply -f open.yaml",
	"group rollback shop/db --to $EARLIER",
	"group edit shop/db",
	"group set shop/db 'rules+={direction: in, protocol: udp}'",
	"group delete shop/db",
	"network apply -f test.yaml",
	"network set shop/test subnets+=10.9.1.0/24",
	"network rollback shop/test --to $EARLIER",
	"network edit shop/test",
	"network delete shop/test",
	"network create prod --tenant shop --subnet 10.0.0.0/24",
};
#define N_LINES (sizeof story / sizeof *story)

// Only their refusal is tried, since their objects need an issuer, an agent or further managers.
static const char *const of_absent_objects[] = {
	"token revoke 01234567",     "access rotate nobody",   "snat revoke 203.0.113.10:2000", "cluster remove 9",
	"cluster transfer 9",        "kubernetes prune other", "kubernetes remove other --yes", "server replace nobody",
	"server expel nobody --yes", "vip move nobody",
};

// These change the machine, its files or the managers themselves, make a new secret each time, or need agents.
static const char *const not_tried[] = {
	"connection close",
	"vm sync",
	"init",
	"join",
	"rejoin",
	"reset",
	"upgrade",
	"context create",
	"context import",
	"resolver enable",
	"resolver run",
	"pki init",
	"pki issue",
	"pki delegate",
	"pki rotate",
	"token create",
	"access create",
	"kubernetes add",
	"kubernetes join",
	"kubernetes follow",
	"kubernetes ready",
	"kubernetes leave",
	"kubernetes clean",
	"cluster recover",
	"cluster finalize",
	"cluster rotate-keys",
	"cluster add",
	"cluster backup",
	"cluster restore",
	"cluster keep",
	"cluster reset-nodes",
};

static bool has_command(const char *const *lines, size_t n, const char *name)
{
	for (size_t i = 0; i < n; i++)
		if (strncmp(lines[i], name, strlen(name)) == 0 && strchr(" ", lines[i][strlen(name)]) != NULL)
			return true;
	return false;
}
#define HAS(lines, name) has_command(lines, sizeof(lines) / sizeof *(lines), name)

START_TEST(every_changing_command_is_tried_or_has_a_reason)
{
	char name[COMMAND_NAME_BYTES];
	EACH_COMMAND (c, dispatch_table) {
		command_name(c, name);
		if (c->effect == CHANGES)
			ck_assert_msg(HAS(story, name) || HAS(of_absent_objects, name) || HAS(not_tried, name), "%s", name);
	}
}
END_TEST

static uint64_t ask_version(void)
{
	struct cluster_reply reply;
	ck_assert(cluster_ask(&cluster, 0, &reply));
	return reply.version;
}

// Returns whether the command reports a change. If so, the cluster must have a new version.
static bool check_answer(const char *words)
{
	char line[LINE_BYTES];
	const uint64_t before = ask_version();
	(void)text_format(line, sizeof line, "cd $DIR; ctl %s -o json", words);
	const int code = ctl_run(line);
	const bool is_changed = ask_version() > before;
	const char *word = strstr(ctl_output, "unchanged");
	const bool is_count = word != NULL && strncmp(word, "unchanged\": 0", strlen("unchanged\": 0")) == 0;
	const bool is_accepted = code == STATUS_DONE || code == STATUS_UNREACHABLE; // `vip create` waits for muxes in vain
	const bool claims_change = is_accepted && (word == NULL || is_count);
	ck_assert_msg(is_changed || !claims_change, "%s: %s", words, ctl_output);
	return claims_change;
}

START_TEST(a_repeated_command_says_that_it_has_changed_nothing)
{
	char version[24];
	begin();
	cluster_must(&cluster,
	             "host host1 10.0.0.21"); // unlike a host that is set, it awaits no agent, so its DIPs can drain
	CHECK_RUN("ctl access create ci", 0, "");
	for (size_t i = 0; i < N_LINES; i++) {
		(void)text_format(version, sizeof version, "%llu", (unsigned long long)ask_version());
		ck_assert_msg(check_answer(story[i]), "%s: %s", story[i], ctl_output);
		const bool renews_its_time = strstr(story[i], "pki revoke") != NULL;
		ck_assert_msg(!check_answer(story[i]) || renews_its_time, "%s: %s", story[i], ctl_output);
		setenv("EARLIER", version, 1);
	}
	CHECK_RUN("ctl host drain host1 >/dev/null; ctl host drain host1 -o json", 0, "\"result\": \"drained\"",
	          "\"unchanged\": true");
	CHECK_RUN("ctl host drain host1", 0, "host host1 drained (version", "unchanged: ");
	cluster_end(&cluster);
}
END_TEST

// Backwards, each line comes before the one that creates its object.
START_TEST(a_command_for_something_absent_is_not_reported_as_done)
{
	begin();
	setenv("EARLIER", "999", 1);
	for (size_t i = 0; i < sizeof of_absent_objects / sizeof *of_absent_objects; i++)
		ck_assert(!check_answer(of_absent_objects[i]));
	for (size_t i = N_LINES; i-- > 0;)
		(void)check_answer(story[i]);
	cluster_end(&cluster);
}
END_TEST

START_TEST(a_removal_names_the_elements_that_it_does_not_find)
{
	begin();
	CHECK_RUN("ctl settings set networks.resolvers+=192.0.2.11,192.0.2.12", 0, "changed");
	CHECK_RUN("ctl resolver disable --address 192.0.2.111", 0, "resolver 192.0.2.111 unchanged",
	          "192.0.2.111 is not in");
	CHECK_RUN("ctl resolver disable --address 192.0.2.111,192.0.2.12", 0, "192.0.2.12 disabled",
	          "192.0.2.111 is not in");
	ck_assert_ptr_null(strstr(ctl_output, "192.0.2.12 is not in"));
	CHECK_RUN("ctl settings set snat.never-=10.0.0.0/9 -o json", 0, "snat.never: 10.0.0.0/9 is not in the list");
	cluster_end(&cluster);
}
END_TEST

// Sets all settings to the values in a copy of `settings show`.
#define SET_AS_SHOWN(file) "sed '1d; s/  */=/' $DIR/" file " | xargs -d '\\n' " ANANTACTL " settings set"

START_TEST(each_setting_accepts_the_example_of_its_error_and_its_shown_value)
{
	char line[LINE_BYTES];
	char key[NAME_BYTES];
	begin();
	CHECK_RUN("ctl settings show >$DIR/defaults", 0, "");
	for (const struct field *f = settings_record.fields; f < settings_record.fields + settings_record.n_fields; f++) {
		if (f->name == NULL)
			continue;
		(void)text_format(key, sizeof key, "%s.%s=", f->group, f->name);
		(void)text_format(line, sizeof line, "ctl settings set '%s{x'", key);
		CHECK_RUN(line, 2, "for example, ", key);
		const char *example = strstr(ctl_output, "for example, ") + strlen("for example, ");
		(void)text_format(line, sizeof line, "ctl settings set %.*s", (int)strcspn(example, "\n"), example);
		CHECK_RUN(line, 0, "settings changed");
		if (strcmp(key, "networks.locators=") == 0) // it excludes the example of vips.announce
			CHECK_RUN("ctl settings set networks.locators=false", 0, "settings changed");
	}
	CHECK_RUN("ctl settings set networks.resolvers+=192.0.2.12 'walls.open+={\"prefix\":\"10.0.0.9/32\"}' && "
	          "ctl settings show >$DIR/examples && " SET_AS_SHOWN("examples"),
	          0, "settings unchanged");
	CHECK_RUN(SET_AS_SHOWN("defaults"), 0, "settings changed");
	CHECK_RUN("cd $DIR; ctl settings show >now; sed -i '1d; s/ (this.*//' defaults now; diff defaults now", 0, "");
	CHECK_RUN("ctl settings set walls.open+=10.0.0.9/32", 2,
	          "'walls.open+={"); // a bare prefix would open all its ports
	cluster_end(&cluster);
}
END_TEST

SUITE_MAIN("command answers", every_changing_command_is_tried_or_has_a_reason,
           a_repeated_command_says_that_it_has_changed_nothing, a_command_for_something_absent_is_not_reported_as_done,
           a_removal_names_the_elements_that_it_does_not_find,
           each_setting_accepts_the_example_of_its_error_and_its_shown_value)
