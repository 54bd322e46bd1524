// The pools in the output of `anantactl export`, and what `apply --prune` makes of them.
#include "tests/support/suite.h"

#include <stdlib.h>

#include "common/base/text.h"
#include "tests/support/test_pki.h"
#include "tests/unit/manager/cluster.h"
#include "tests/unit/manager/ctl.h"

static struct cluster cluster;

static void begin(void)
{
	cluster_begin(&cluster, 1);
	setenv("ANANTA_MANAGERS", cluster.managers[0].api, 1);
	setenv("DIR", cluster.dir, 1);
	(void)cluster_leader(&cluster);
	CHECK_RUN("ctl pool create public 192.0.2.0/28 --tenants shop && ctl vip reserve web@shop", 0, "created");
}

START_TEST(an_export_has_the_pools_and_so_prunes_them)
{
	begin();
	CHECK_RUN("ctl export $DIR/all && ls $DIR/all", 0, "pool-public.json");
	CHECK_RUN("ctl export --pools | jq -r .pools[].pool", 0, "public");
	CHECK_RUN("ctl cluster backup $DIR/backup && ctl cluster inspect $DIR/backup | jq -r .pools[].pool", 0, "public");
	CHECK_RUN("ctl pool create later 198.51.100.0/28 && ctl apply -f $DIR/all --prune", 0, "pool later deleted");
	cluster_end(&cluster);
}
END_TEST

START_TEST(an_export_without_pools_prunes_none)
{
	begin();
	CHECK_RUN("ctl pool create unused 198.51.100.0/28", 0, "created");
	CHECK_RUN("ctl export | jq 'del(.pools)' | ctl apply -f - --prune && ctl pool show unused", 0, "198.51.100.1");
	CHECK_RUN("ctl export $DIR/all && rm $DIR/all/pool-* && ctl apply -f $DIR/all --prune && ctl pool show unused", 0,
	          "198.51.100.1");
	cluster_end(&cluster);
}
END_TEST

START_TEST(a_tenants_export_has_no_pools_and_still_applies_after_a_pool_has_changed)
{
	char path[96];
	begin();
	text_format(path, sizeof path, "%s/tenant", cluster.dir);
	test_pki_write(path, "tenant/shop");
	CHECK_RUN("ctl export --tenant shop | jq 'has(\"pools\")'", 0, "false");
	CHECK_RUN("ctl grant set tenant/shop && ANANTA_TLS=$DIR/tenant ctl export >$DIR/shop.json", 0, "");
	CHECK_RUN("jq 'has(\"pools\")' $DIR/shop.json && ctl pool set public rest_s=7", 0, "false");
	CHECK_RUN("ANANTA_TLS=$DIR/tenant ctl apply -f $DIR/shop.json --prune", 0, "1 unchanged");
	cluster_end(&cluster);
}
END_TEST

SUITE_MAIN("export", an_export_has_the_pools_and_so_prunes_them, an_export_without_pools_prunes_none,
           a_tenants_export_has_no_pools_and_still_applies_after_a_pool_has_changed)
