// The user's context, with the real anantactl and real managers.
#include <signal.h>

#include "tests/support/suite.h"
#include "tests/unit/manager/cluster.h"
#include "tests/unit/manager/ctl.h"

#define FILE_NAME "$XDG_CONFIG_HOME/ananta/context.json"
#define PRINT_CONTEXT                                                                  \
	"jq -n --rawfile a $TLS/ca.crt --rawfile c $TLS/tls.crt --rawfile k $TLS/tls.key " \
	"'{managers: [env.FIRST], \"ca.crt\": $a, \"tls.crt\": $c, \"tls.key\": $k}'"

static struct cluster cluster;

static void begin(uint32_t n_managers)
{
	cluster_begin(&cluster, n_managers);
	(void)cluster_leader(&cluster);
	const char *tls = getenv("ANANTA_TLS");
	ck_assert_ptr_nonnull(tls);
	setenv("TLS", tls, 1);
	setenv("FIRST", cluster.managers[0].api, 1);
	setenv("XDG_CONFIG_HOME", cluster.dir, 1);
	unsetenv("ANANTA_TLS");
	unsetenv("ANANTA_MANAGERS");
	CHECK_RUN(PRINT_CONTEXT " | ctl context import -f -", 0, "identity  operator/");
}

START_TEST(a_context_learns_the_managers_and_outlives_the_first)
{
	begin(3);
	CHECK_RUN("ctl vip list && ctl context show", 0, cluster.managers[1].api, cluster.managers[2].api);
	cluster_kill(&cluster, 0, SIGKILL);
	CHECK_RUN("ctl vip list", 0, "");
	cluster_end(&cluster);
}
END_TEST

START_TEST(options_and_variables_come_first_and_bad_input_keeps_the_context)
{
	begin(1);
	CHECK_RUN("ANANTA_MANAGERS=nonsense ctl vip list", 2, "nonsense");
	CHECK_RUN("ctl vip list --tls /missing", 2, "/missing");
	CHECK_RUN(PRINT_CONTEXT " | ctl context import -f -", 2, "--yes replaces it");
	CHECK_RUN(PRINT_CONTEXT " | jq '.\"tls.key\" = \"x\"' | ctl context import -f - --yes", 2, "is not the output of");
	CHECK_RUN("ctl vip list && stat -c %a $XDG_CONFIG_HOME/ananta/tls/tls.key", 0, "600");
	CHECK_RUN("jq -n '{managers: [env.FIRST]}' > " FILE_NAME " && ctl vip list", 2, "no operator's certificate");
	CHECK_RUN("ctl vip list --tls $TLS", 0, "");
	CHECK_RUN("echo '{' > " FILE_NAME " && ctl vip list", 2, "context.json");
	CHECK_RUN("ctl vip list --tls $TLS --managers $FIRST", 0, "");
	cluster_end(&cluster);
}
END_TEST

SUITE_MAIN("context", a_context_learns_the_managers_and_outlives_the_first,
           options_and_variables_come_first_and_bad_input_keeps_the_context)
