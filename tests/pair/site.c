#include "tests/pair/site.h"

#include <err.h>
#include <inttypes.h>
#include <sys/prctl.h>

#include "common/base/check.h"
#include "common/base/text.h"
#include "tests/pair/lan.h"
#include "tests/pair/os/disk.h"
#include "tests/pair/os/files.h"
#include "tests/pair/os/random.h"
#include "tests/pair/os/sockets.h"
#include "tests/pair/service.h"

#define ROLES "--roles manager,mux,agent"
#define UPTIME_US (5 * SECOND_US) // when the network comes up
#define START_SPREAD_MS 500 // the programs start in any order
#define STOP_US (90 * SECOND_US)
#define PROBATION_US (40 * SECOND_US) // of a new VIP, and some more

static const struct vip all_vips[] = {
	{ "all-send", "192.0.2.240", "send", .has_udp = true },
	{ "all-refuse", "192.0.2.241", "refuse", .has_udp = false },
	{ "all-withdraw", "192.0.2.242", "withdraw", .has_udp = false },
	{ "all-ip6", "2001:db8::240", "refuse", .has_udp = true },
	{ "holder-send", "192.0.2.243", "send", .stays_at_holder = true, .has_udp = true },
	{ "holder-refuse", "192.0.2.244", "refuse", .stays_at_holder = true },
	{ "holder-close", "192.0.2.249", "refuse", .stays_at_holder = true, .closes = true },
	{ "holder-withdraw", "192.0.2.245", "withdraw", .stays_at_holder = true, .closes = true, .sync_group = "db" },
	{ "holder-ip6", "2001:db8::241", "withdraw", .stays_at_holder = true, .closes = true, .has_udp = true,
	  .sync_group = "db" },
	{ "prefer1", "192.0.2.246", "refuse", .stays_at_holder = true, .preferred = &servers[0] },
	{ "prefer2", "192.0.2.247", "send", .stays_at_holder = true, .preferred = &servers[1] },
	{ "writer1", "192.0.2.250", "refuse", .closes = true, .has_backup = true, .preferred = &servers[0] },
	{ "writer2", "2001:db8::242", "send", .closes = true, .has_backup = true, .preferred = &servers[1] },
	{ "newer", "192.0.2.248", "send", .stays_at_holder = true, .is_newer = true },
};

struct vip vips[VIPS_MAX];

static struct disk_snapshot *snapshots[N_SERVERS];

const struct vip *vip_at(const struct ip_addr *addr)
{
	EACH_VIP (v)
		if (ip_addr_equal(&v->addr, addr))
			return v;
	return NULL;
}

int site_ctl(const struct server *s, json_t **ret_output, const char *format, ...)
{
	char arguments[512] = "-o json ";
	const size_t n = strlen(arguments);
	char *output;
	va_list args;
	va_start(args, format);
	CHECK(text_vformat(arguments + n, sizeof arguments - n, format, args));
	va_end(args);
	const int status = process_run_ctl(s, arguments, &output);
	if (ret_output != NULL)
		*ret_output = json_loads(output, 0, NULL);
	free(output);
	return status;
}

// ---- Power ----

// The result lasts until the next call.
static const char *path_on(const struct server *s, const char *path)
{
	static char buf[128];
	(void)text_format(buf, sizeof buf, "/%s%s", s->name, path);
	return buf;
}

static void boot_kernel(struct server *s)
{
	s->has_power = true;
	s->booted_us = world_us - UPTIME_US;
	disk_remove(path_on(s, "/run"));
	disk_make_directory(path_on(s, "/proc/sys/kernel/random"));
	disk_make_directory(path_on(s, "/run/ananta"));
	FILE *file = fopen(path_on(s, "/proc/sys/kernel/random/boot_id"), "w");
	CHECK(file != NULL);
	fprintf(file, "%" PRIx64 "\n", os_random());
	(void)fclose(file);
}

void site_power_on(struct server *s)
{
	boot_kernel(s);
	for (enum program p = 0; p < PROGRAM_CTL; p++)
		process_start_unit(process_of(s, p), os_random() % START_SPREAD_MS * MS_US);
}

void site_power_off(struct server *s)
{
	s->has_power = false;
	s->is_paused = false;
	service_forget(s);
	lan_reset(s);
	for (enum program p = 0; p < PROGRAM_CTL; p++)
		process_kill(process_of(s, p));
	sockets_forget(s);
}

void site_shut_down(struct server *s)
{
	const bool had_service = s->has_service;
	s->has_service = false;
	service_forget(s);
	for (enum program p = 0; p < PROGRAM_CTL; p++)
		process_terminate(process_of(s, p));
	for (enum program p = 0; p < PROGRAM_CTL; p++)
		CHECK(process_await(process_of(s, p), STOP_US));
	site_power_off(s);
	s->has_service = had_service;
}

void site_restore_snapshot(const struct server *s)
{
	disk_restore(snapshots[s - servers]);
}

// ---- Installation ----

static void require_success(int status)
{
	if (status != 0)
		errx(2, "the installation has failed; --replay '' shows why");
}

static void describe_server(struct server *s, const char *name, uint8_t number)
{
	*s = (struct server){
		name, router_mac, { router_addrs[0], router_addrs[1] }, .has_link = true, .has_service = true
	};
	s->mac.bytes[MAC_BYTES - 1] = number;
	s->addrs[0].bytes[15] = number;
	s->addrs[1].bytes[15] = number;
}

static void install_servers(void)
{
	json_t *invitation;
	const char *manager;
	const char *token;
	EACH_SERVER (s) {
		boot_kernel(s);
		fiber_sleep(os_random() % START_SPREAD_MS * MS_US);
	}
	require_success(site_ctl(&servers[0], NULL, "init --yes " ROLES));
	require_success(site_ctl(&servers[0], &invitation, "token create " ROLES));
	require_success(json_unpack(invitation, "{s:s, s:s}", "manager", &manager, "token", &token));
	require_success(site_ctl(&servers[1], NULL, "join %s --token %s --yes " ROLES, manager, token));
	json_decref(invitation);
}

static void create_vip(const struct vip *v)
{
	char udp[32] = "";
	char more[64] = "";
	if (v->has_udp)
		(void)text_format(udp, sizeof udp, ",%d:%d/udp", VIP_UDP_PORT, SERVICE_PORT);
	if (v->has_backup)
		(void)text_format(more, sizeof more, " --backup %s", server_peer(v->preferred)->name);
	else if (v->preferred != NULL)
		(void)text_format(more, sizeof more, " --prefer %s", v->preferred->name);
	else if (v->sync_group != NULL)
		(void)text_format(more, sizeof more, " --sync-group %s", v->sync_group);
	require_success(site_ctl(&servers[0], NULL,
	                         "vip create %s --address %s --port %d:%d%s --to %s --probe tcp:%d "
	                         "--when-all-down %s --serve %s%s%s",
	                         v->name, v->address, VIP_TCP_PORT, SERVICE_PORT, udp,
	                         v->has_backup ? v->preferred->name : "server1,server2", SERVICE_PORT, v->when_all_down,
	                         v->stays_at_holder ? "holder" : "all", more, v->closes ? " --on-failover close" : ""));
}

static void create_vips(bool are_newer)
{
	EACH_VIP (v)
		if (v->is_newer == are_newer)
			create_vip(v);
	fiber_sleep(PROBATION_US);
}

void site_create(uint64_t seed, bool has_tunnels)
{
	struct vip *v = vips;
	for (size_t i = 0; i < sizeof all_vips / sizeof *all_vips; i++) {
		if (!has_tunnels && !all_vips[i].stays_at_holder)
			continue;
		*v = all_vips[i];
		CHECK(ip_addr_parse(v->address, &v->addr, NULL) == 0);
		v++;
	}
	describe_server(&servers[0], "server1", 11);
	describe_server(&servers[1], "server2", 12);
	lan_drops_tunnels = !has_tunnels;
	clearenv();
	prctl(PR_SET_THP_DISABLE, 1, 0, 0, 0); // a write after a fork would copy 2 MB
	os_random_seed(seed);
	processes_load();
	files_isolate();
	sockets_start();
	install_servers();
	create_vips(false);
	EACH_SERVER (s)
		snapshots[s - servers] = disk_save(path_on(s, ""));
	create_vips(true);
}
