#include "manager/clients/cli/shell/context.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdcountof.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/list_reader.h"
#include "common/io/json/json_reader.h"
#include "common/io/os/scoped.h"
#include "common/io/rpc/manager_list.h"

enum { FILE_BYTES_MAX = 1 << 16 };

bool context_user_dir(char *buf)
{
	const char *config = getenv("XDG_CONFIG_HOME");
	const char *home = getenv("HOME");
	if (config != nullptr && config[0] == '/')
		return text_format(buf, CREDENTIALS_DIR_BYTES, "%s/ananta", config);
	return home != nullptr && home[0] == '/' && text_format(buf, CREDENTIALS_DIR_BYTES, "%s/.config/ananta", home);
}

void context_add_manager(struct context *c, const char *api)
{
	const size_t n = strlen(c->managers);
	text_format(c->managers + n, sizeof c->managers - n, "%s%s", n > 0 ? "," : "", api);
}

void context_read_managers(struct json_reader *r, struct context *c)
{
	const json_t *list = json_reader_array(r, "managers", true);
	const size_t n = json_array_size(list);
	if (n == 0 || n > REPLICAS_MAX)
		json_reader_fail(r, "managers", "must contain 1 to %d addresses, got %zu", REPLICAS_MAX, n);
	for (size_t i = 0; i < n && r->err->code == 0; i++) {
		const char *api = json_reader_element(r, "managers", list, i);
		// A comma, bracket or quote beside the address stays out of the joined list, where it would count as a manager.
		struct list_reader l = { .rest = api };
		if (api != nullptr && strlen(api) < ENDPOINT_TEXT_BYTES && strchr(api, ':') != nullptr &&
		    list_count(api) == 1 && list_next(&l))
			context_add_manager(c, l.item);
		else
			json_reader_fail(r, "managers", "each must be ADDRESS:PORT, of at most %d characters",
			                 (int)ENDPOINT_TEXT_BYTES - 1);
	}
}

json_t *context_managers_json(const struct context *c)
{
	json_t *list = json_array();
	for (struct list_reader l = { .rest = c->managers }; list_next(&l);)
		json_array_append_new(list, json_string(l.item));
	return list;
}

// Returns true if the context lists no manager by host name. Only an operator puts names there, and then maintains the
// list by hand.
static bool has_only_addresses(const struct context *c)
{
	struct ip_addr addr;
	uint16_t port;
	json_auto_t *list = context_managers_json(c);
	for (size_t i = 0; i < json_array_size(list); i++)
		if (ip_endpoint_parse(json_string_value(json_array_get(list, i)), &addr, &port, nullptr) != 0)
			return false;
	return true;
}

static uint64_t changed_ns(const char *dir, const char *name)
{
	char path[PATH_MAX];
	struct stat info;
	if (!text_format(path, sizeof path, "%s/%s", dir, name) || lstat(path, &info) != 0 || !S_ISREG(info.st_mode))
		return 0;
	return (uint64_t)info.st_mtim.tv_sec * 1000000000 + (uint64_t)info.st_mtim.tv_nsec;
}

// Takes the newest list of managers from the context or from this machine's mux and agent. Those two hear of each
// change of the managers, even while nobody runs anantactl.
static void learn_from_nodes(struct context *c)
{
	static const char *const dirs[] = { CONTEXT_MACHINE_DIR "/mux-tls", CONTEXT_MACHINE_DIR "/agent-tls" };
	uint64_t newest_ns = changed_ns(c->dir, CONTEXT_FILE);
	for (size_t i = 0; i < countof(dirs); i++) {
		struct manager_list list = {};
		const uint64_t saved_ns = changed_ns(dirs[i], MANAGER_LIST_FILE);
		if (saved_ns > newest_ns)
			manager_list_load(&list, dirs[i]);
		if (list.n_configured == 0 || list.n_configured > REPLICAS_MAX)
			continue;
		newest_ns = saved_ns;
		c->managers[0] = '\0';
		for (uint32_t k = 0; k < list.n_configured; k++)
			context_add_manager(c, list.configured[k]);
	}
}

int context_read(const char *dir, struct context *ret_context, struct error *err)
{
	char path[PATH_MAX];
	struct context c = {};
	struct json_reader r;
	json_auto_t *root = nullptr;
	*ret_context = c;
	text_format(path, sizeof path, "%s/" CONTEXT_FILE, dir);
	if (access(path, F_OK) != 0)
		return 0;
	TRY(json_read_file(path, FILE_BYTES_MAX, &root, err));
	json_reader_init(&r, root, "", err);
	context_read_managers(&r, &c);
	json_reader_string_or(&r, "tls", c.tls, sizeof c.tls);
	if (json_reader_finish(&r) != 0)
		return error_prefix(err, "%s: ", path);
	text_copy(c.dir, sizeof c.dir, dir);
	if (strcmp(dir, CONTEXT_MACHINE_DIR) == 0 && has_only_addresses(&c))
		learn_from_nodes(&c);
	*ret_context = c;
	return 0;
}

int context_find(struct context *ret_context, struct error *err)
{
	char dir[CREDENTIALS_DIR_BYTES];
	if (context_user_dir(dir)) {
		TRY(context_read(dir, ret_context, err));
		if (ret_context->dir[0] != '\0')
			return 0;
	}
	return context_read(CONTEXT_MACHINE_DIR, ret_context, err);
}

int context_write(const struct context *c, struct error *err)
{
	json_t *root =
		json_pack("{s:o, s:s*}", "managers", context_managers_json(c), "tls", c->tls[0] != '\0' ? c->tls : nullptr);
	return context_write_json(c->dir, CONTEXT_FILE, root, err);
}

int context_write_json(const char *dir, const char *name, json_t *document, struct error *err)
{
	char text[8192] = "";
	const size_t n = json_dumpb(document, text, sizeof text - 2, JSON_INDENT(2));
	json_decref(document);
	if (n == 0 || n > sizeof text - 2)
		return error_set(err, ERR_INVALID, "%s/%s: its content cannot be written as JSON", dir, name);
	text[n] = '\n';
	const mode_t mask = umask(022);
	const int code = credentials_write_text(dir, name, text, false, err);
	umask(mask);
	return code;
}

int context_check_access(const struct context *c, struct error *err)
{
	if (c->tls[0] == '\0')
		return error_set(err, ERR_DENIED,
		                 "this machine has no operator's certificate. Run the command on a manager (%.200s), or get a "
		                 "context: `ssh root@MANAGER anantactl context create NAME | anantactl context import -f -`",
		                 c->managers);
	if (access(c->tls, X_OK) != 0 && errno == EACCES)
		return error_set(err, ERR_DENIED,
		                 "only root can read %s. Use sudo, or get your own context: "
		                 "`sudo anantactl context create $USER | anantactl context import -f -`",
		                 c->tls);
	return 0;
}

void context_refresh(const struct context *c, struct client *client)
{
	struct error err = {};
	struct store state;
	struct context next = *c;
	if (!client_is_idle(client) || access(c->dir, W_OK) != 0 || !has_only_addresses(c) ||
	    client_query(client, query_all(OBJECT_MANAGER, 0), &state, &err) != 0)
		return;
	next.managers[0] = '\0';
	for (uint32_t i = 0; i < state.managers.n; i++)
		context_add_manager(&next, store_manager(&state, i)->api);
	store_fini(&state);
	if (next.managers[0] == '\0' || strcmp(next.managers, c->managers) == 0)
		return;
	// Commands run side by side, and one of them may have replaced the context meanwhile.
	struct context now;
	SCOPED_FD const int lock = open(c->dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (lock < 0 || flock(lock, LOCK_EX | LOCK_NB) != 0)
		return;
	if (context_read(c->dir, &now, &err) == 0 && strcmp(now.managers, c->managers) == 0)
		(void)!context_write(&next, &err);
}
