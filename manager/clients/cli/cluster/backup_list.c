#include "manager/clients/cli/cluster/backup_list.h"

#include <limits.h>
#include <string.h>

#include "common/base/scope.h"
#include "common/io/os/backup_dir.h"
#include "manager/clients/cli/shell/table.h"
#include "manager/clients/documents/json_values.h"
#include "manager/clients/rpc/cluster_view.h"
#include "manager/config/config.h"

#define PACKAGE_CONFIG "/etc/ananta/manager.json"
#define PACKAGE_BACKUPS "/var/lib/ananta/manager-backups"

static int append_rows(const char *dir, json_t *rows, struct error *err)
{
	SCOPED(backup_list_fini) struct backup_list list = {};
	TRY(backup_dir_list(dir, INT64_MAX, &list, err));
	for (uint32_t i = 0; i < list.n; i++) {
		const struct kept_backup *b = &list.items[i];
		json_array_append_new(rows,
		                      json_pack("{s:o, s:s, s:o, s:I, s:I, s:o}", "time", json_from_time(b->time_s * 1000),
		                                "kind", backup_kind_name(b->kind), "site", json_sprintf("%08x", b->site),
		                                "vips", (json_int_t)b->n_vips, "bytes", (json_int_t)b->n_bytes, "file",
		                                json_sprintf("%s/%s", cli_shown(dir), BACKUP_NAME_TEXT(b))));
	}
	return 0;
}

// Makes the keys of `dirs` the directories that may hold backups. Those that a manager has named have its address as
// their value. This machine's own come first, since its manager may be down.
static void find_dirs(struct cli *cli, json_t *dirs)
{
	static struct manager_config config;
	static struct cluster_view view;
	const bool has_manager = manager_config_read_file(PACKAGE_CONFIG, &config, &(struct error){}) == 0;
	json_object_set_new(dirs, has_manager ? config.backups.dir : PACKAGE_BACKUPS, json_null());
	if (cli_read_managers(cli) != STATUS_DONE || cli_ask_managers(cli, &view) != STATUS_DONE)
		return;
	for (const struct replica_view *r = view.items; r < view.items + view.n; r++)
		if (r->has_answered && r->reply.backups_dir[0] != '\0')
			json_object_set_new(dirs, r->reply.backups_dir, json_string(r->info.api));
}

enum status backup_list_print(struct cli *cli, const char *dir)
{
	json_auto_t *rows = json_array();
	json_auto_t *dirs = json_object();
	struct error err = {};
	enum status status = STATUS_DONE;
	const char *path;
	json_t *manager;
	if (dir == nullptr) {
		find_dirs(cli, dirs);
	} else if (append_rows(dir, rows, &err) != 0) {
		cli_complain("%s", cli_shown(err.text));
		return STATUS_USAGE;
	}
	json_object_foreach(dirs, path, manager)
	{
		const int code = append_rows(path, rows, &err);
		if (code == ERR_NOT_FOUND && json_is_string(manager))
			cli_complain("the manager at %s keeps its backups in %s; run this command on its machine",
			             json_string_value(manager), cli_shown(path));
		else if (code != 0 && code != ERR_NOT_FOUND)
			cli_complain("%s", cli_shown(err.text));
		if (code != 0 && (code != ERR_NOT_FOUND || json_is_string(manager)))
			status = STATUS_USAGE;
	}
	if (cli->options->is_json)
		cli_print_json(json_incref(rows));
	else
		table_print_rows("TIME KIND SITE <VIPS <BYTES FILE", json_incref(rows));
	return status;
}
