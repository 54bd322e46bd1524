// Takes the place of ananta-mux on the virtual clock, which DPDK does not follow. It has the mux's link to the
// managers, forwards nothing, and writes the VIPs that it holds into the file `config` of its state_dir. The file
// `position` has their position in the log.
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/base/check.h"
#include "common/io/json/json_reader.h"
#include "common/io/rpc/manager_link.h"
#include "common/model/typed_addr.h"

enum { CONFIG_BYTES = 1 << 16 };

static struct store store;
static const char *state_dir;

// A test may look too late to see that a VIP was missing for a moment, so the journal says it.
static void report_dropped(const char *text)
{
	char path[PATH_MAX];
	char line[IP_ADDR_TEXT_BYTES + 1];
	CHECK(text_format(path, sizeof path, "%s/config", state_dir));
	FILE *old = fopen(path, "re");
	if (old == NULL)
		return;
	while (fgets(line, sizeof line, old) != NULL)
		if (strstr(text, line) == NULL)
			fprintf(stderr, "the mux drops a VIP: %s", line);
	(void)fclose(old);
}

static void save(const char *text)
{
	report_dropped(text);
	CHECK(credentials_write_text(state_dir, "config", text, false, &(struct error){ 0 }) == 0);
}

static int open_position(int flags)
{
	char path[PATH_MAX];
	CHECK(text_format(path, sizeof path, "%s/position", state_dir));
	return open(path, flags | O_CLOEXEC, 0600);
}

static void save_position(const struct log_position *position)
{
	const int fd = open_position(O_WRONLY | O_CREAT);
	CHECK(fd >= 0 && write(fd, position, sizeof *position) == sizeof *position);
	close(fd);
}

static void on_subscribe(struct subscribe *subscribe, void *user)
{
	const int fd = store.version == 0 ? open_position(O_RDONLY) : -1;
	if (fd < 0)
		return;
	CHECK(read(fd, &subscribe->position, sizeof subscribe->position) >= 0);
	close(fd);
}

static int on_update(struct update *u, void *user)
{
	static char saved[CONFIG_BYTES] = "nothing yet";
	char text[CONFIG_BYTES] = "";
	char addr[IP_ADDR_TEXT_BYTES];
	CHECK(store_apply_update(&store, &u->changes, update_is_snapshot(u), u->to_version) == 0);
	for (uint32_t i = 0; i < store.vips.n; i++)
		CHECK(text_format(text + strlen(text), sizeof text - strlen(text), "%s\n",
		                  ip_addr_format(&store_vip(&store, i)->vip, addr)));
	if (strcmp(text, saved) != 0)
		save(text);
	memcpy(saved, text, sizeof saved);
	save_position(&u->position);
	return 0;
}

static void on_status_request(struct node_status *status, void *user)
{
	(void)text_copy(status->state, sizeof status->state, "announcing");
	status->version = store.version;
}

static const char *text_of(const json_t *config, const char *field)
{
	return json_string_value(json_object_get(config, field));
}

int main(int argc, char **argv)
{
	const char *managers[REPLICAS_MAX];
	struct error err = { 0 };
	struct manager_link *link;
	struct ip_prefix address;
	json_t *file;
	if (argc != 3) // --version and --clean-up
		return EXIT_SUCCESS;
	CHECK(json_read_file(argv[2], CONFIG_BYTES, &file, &err) == 0);
	CHECK(typed_prefix_parse_any(text_of(file, "address"), &address, &err) == 0);
	state_dir = text_of(file, "state_dir");
	struct manager_link_config config = {
		.managers = managers,
		.managers_dir = text_of(file, "tls"),
		.subscribes = true,
		.subscribe = { .role = ROLE_MUX, .node = { .addr = address.addr, .is_shared = true } },
		.handler = { .on_update = on_update, .on_subscribe = on_subscribe, .on_status_request = on_status_request },
	};
	const json_t *list = json_object_get(file, "managers");
	for (; config.n_managers < json_array_size(list); config.n_managers++)
		managers[config.n_managers] = json_string_value(json_array_get(list, config.n_managers));
	CHECK(text_copy(config.subscribe.node.name, NAME_BYTES, text_of(file, "name")));
	CHECK(text_copy(config.subscribe.program_version, sizeof config.subscribe.program_version, ANANTA_VERSION));
	CHECK(credentials_load(config.managers_dir, &config.credentials, &err) == 0);
	(void)signal(SIGPIPE, SIG_IGN);
	store_init(&store);
	CHECK(manager_link_create(uv_default_loop(), &config, &link, &err) == 0);
	return uv_run(uv_default_loop(), UV_RUN_DEFAULT);
}
