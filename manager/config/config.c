#include "manager/config/config.h"

#include <limits.h>
#include <string.h>
#include <unistd.h>

#include "common/base/text.h"
#include "common/model/ip_addr.h"
#include "common/model/limits.h"

#define DAY_S 86400u
#define SITE_CONFIG "manager.json" // the names that `init` and `join` use (manager/clients/cli/site/site.h)
#define SITE_RECORD "site.json"

const struct replica_info *manager_config_lookup(const struct manager_config *c, uint64_t id)
{
	for (uint32_t i = 0; i < c->n_replicas; i++)
		if (c->replicas[i].id == id)
			return &c->replicas[i];
	return NULL;
}

static void read_endpoint(struct json_reader *r, const char *field, char *buf, size_t size)
{
	struct ip_addr addr;
	uint16_t port;
	struct error err = { 0 };
	json_reader_string(r, field, buf, size);
	if (r->err->code != 0)
		return;
	if (ip_endpoint_parse(buf, &addr, &port, &err) != 0)
		json_reader_fail(r, field, "%s", err.text);
	else if (ip_addr_is_unspecified(&addr) || (ip_addr_is_v4(&addr) && ip_addr_to_v4(&addr) == 0))
		json_reader_fail(r, field, "must be an address at which others reach the manager, not \"any\"");
}

static bool shares_address(const struct replica_info *a, const struct replica_info *b)
{
	return strcmp(a->api, b->api) == 0 || strcmp(a->raft, b->raft) == 0 || strcmp(a->api, b->raft) == 0 ||
	       strcmp(a->raft, b->api) == 0;
}

static void check_distinct(struct json_reader *r, const struct manager_config *c, const struct replica_info *replica)
{
	if (strcmp(replica->api, replica->raft) == 0)
		json_reader_fail(r, "raft", "is the same as \"api\"; each needs a port of its own");
	for (uint32_t i = 0; i < c->n_replicas; i++) {
		if (c->replicas[i].id == replica->id)
			json_reader_fail(r, "id", "%llu is already used by another replica", (unsigned long long)replica->id);
		if (shares_address(&c->replicas[i], replica))
			json_reader_fail(r, "api", "this replica shares an address with replica %llu",
			                 (unsigned long long)c->replicas[i].id);
	}
}

static void read_replica(json_t *object, const char *path, struct manager_config *c, struct error *err)
{
	struct json_reader r;
	struct replica_info replica = { 0 };
	json_reader_init(&r, object, path, err);
	json_reader_u64(&r, "id", 1, INT64_MAX, &replica.id);
	read_endpoint(&r, "api", replica.api, sizeof replica.api);
	read_endpoint(&r, "raft", replica.raft, sizeof replica.raft);
	if (err->code == 0)
		check_distinct(&r, c, &replica);
	if (json_reader_finish(&r) == 0)
		c->replicas[c->n_replicas++] = replica;
}

static void read_cluster(struct json_reader *r, struct manager_config *c)
{
	char path[JSON_PATH_BYTES];
	json_t *list = json_reader_array(r, "cluster", true);
	size_t n = json_array_size(list);
	if (list != NULL && (n == 0 || n > REPLICAS_MAX)) {
		json_reader_fail(r, "cluster", "must contain 1 to %d replicas (3 or 5 are usual), got %zu", REPLICAS_MAX, n);
		return;
	}
	for (size_t i = 0; i < n && r->err->code == 0; i++)
		read_replica(json_array_get(list, i), json_reader_path(r, "cluster", (int)i, path), c, r->err);
}

static void read_times(struct json_reader *r, struct manager_config *c)
{
	uint64_t heartbeat_ms = 50;
	json_reader_u64_or(r, "heartbeat_ms", 5, 10000, &heartbeat_ms);
	uint64_t election_ms = heartbeat_ms * 10;
	json_reader_u64_or(r, "election_ms", 25, 100000, &election_ms);
	if (r->err->code == 0 && election_ms < 5 * heartbeat_ms)
		json_reader_fail(r, "election_ms", "must be at least 5 times heartbeat_ms, got %llu",
		                 (unsigned long long)election_ms);
	c->heartbeat_ms = (uint32_t)heartbeat_ms;
	c->election_ms = (uint32_t)election_ms;
}

static uint32_t read_u32_or(struct json_reader *r, const char *field, uint32_t least, uint32_t most, uint64_t value)
{
	json_reader_u64_or(r, field, least, most, &value);
	return (uint32_t)value;
}

static void read_issuer(struct json_reader *r, struct manager_config *c)
{
	json_reader_string(r, "dir", c->issuer.dir, sizeof c->issuer.dir);
	if (r->err->code == 0 && c->issuer.dir[0] != '/')
		json_reader_fail(r, "dir", "must be an absolute path");
	c->issuer.life_s = read_u32_or(r, "life_s", 4, 366 * DAY_S, 7 * DAY_S);
	c->issuer.grace_s = read_u32_or(r, "grace_s", 0, 366 * DAY_S, 45 * DAY_S);
	json_reader_bool_or(r, "share", &c->shares_issuer);
}

static void read_audit(struct json_reader *r, struct manager_config *c)
{
	c->audit.max_mb = read_u32_or(r, "max_mb", 1, 1u << 20, AUDIT_DEFAULT_MB);
	c->audit.max_days = read_u32_or(r, "max_days", 1, 3660, AUDIT_DEFAULT_DAYS);
	c->audit.archive_mb = read_u32_or(r, "archive_mb", 1, 1u << 20, AUDIT_DEFAULT_MB);
	c->audit.file_mb = read_u32_or(r, "file_mb", 1, 1u << 20, AUDIT_DEFAULT_FILE_MB);
	json_reader_string_or(r, "file", c->audit.file, sizeof c->audit.file);
	if (r->err->code == 0 && json_reader_has(r, "file") && c->audit.file[0] != '/')
		json_reader_fail(r, "file", "must be an absolute path");
	json_reader_bool_or(r, "syslog", &c->audit.uses_syslog);
}

static void read_backups(struct json_reader *r, struct manager_config *c)
{
	c->backups.max_mb = read_u32_or(r, "max_mb", 1, 1u << 20, c->backups.max_mb);
	c->backups.is_default_dir = !json_reader_has(r, "dir");
	json_reader_string_or(r, "dir", c->backups.dir, sizeof c->backups.dir);
	if (r->err->code == 0 && c->backups.dir[0] != '/')
		json_reader_fail(r, "dir", "must be an absolute path");
}

static void set_default_backups(struct manager_config *c)
{
	int n = (int)strlen(c->data_dir);
	while (n > 1 && c->data_dir[n - 1] == '/')
		n--;
	text_format(c->backups.dir, sizeof c->backups.dir, "%.*s-backups", n, c->data_dir);
	c->backups.is_default_dir = true;
	c->backups.max_mb = 4096;
}

static void read_block(struct json_reader *r, const char *name,
                       void (*read)(struct json_reader *r, struct manager_config *c), struct manager_config *c)
{
	char path[JSON_PATH_BYTES];
	struct json_reader block;
	json_t *object = json_reader_object(r, name, false);
	if (object == NULL)
		return;
	json_reader_init(&block, object, json_reader_path(r, name, -1, path), r->err);
	read(&block, c);
	const int code = json_reader_finish(&block);
	(void)code; // `r` has it, too
}

int manager_config_read(json_t *root, struct manager_config *ret_config, struct error *err)
{
	struct json_reader r;
	struct manager_config c = { 0 };
	memset(err, 0, sizeof *err);
	json_reader_init(&r, root, "", err);
	json_reader_u64(&r, "id", 1, INT64_MAX, &c.id);
	json_reader_string(&r, "data_dir", c.data_dir, sizeof c.data_dir);
	if (err->code == 0 && c.data_dir[0] != '/')
		json_reader_fail(&r, "data_dir", "must be an absolute path");
	read_cluster(&r, &c);
	read_times(&r, &c);
	json_reader_skip_retired(&r, RETIRED_IN_MANAGER);
	strcpy(c.tls_dir, CREDENTIALS_DIR);
	json_reader_string_or(&r, "tls", c.tls_dir, sizeof c.tls_dir);
	read_block(&r, "issuer", read_issuer, &c);
	read_block(&r, "audit", read_audit, &c);
	set_default_backups(&c);
	read_block(&r, "backups", read_backups, &c);
	if (err->code == 0 && manager_config_lookup(&c, c.id) == NULL)
		json_reader_fail(&r, "id", "%llu is not among the replicas of \"cluster\"", (unsigned long long)c.id);
	int code = json_reader_finish(&r);
	if (code == 0)
		*ret_config = c;
	return code;
}

// If the record cannot be read, the manager founds nothing.
static void read_site_record(const char *path, struct manager_config *c)
{
	char record[PATH_MAX];
	json_t *root;
	const char *slash = strrchr(path, '/');
	const char *name = slash != NULL ? slash + 1 : path;
	if (strncmp(name, SITE_CONFIG, strlen(SITE_CONFIG)) != 0 || // a pod runs a copy, with a suffix
	    !text_format(record, sizeof record, "%.*s" SITE_RECORD, (int)(name - path), path))
		return;
	c->is_of_site = access(record, F_OK) == 0;
	if (!c->is_of_site || json_read_file(record, LIMIT_CONFIG_FILE_BYTES, &root, &(struct error){ 0 }) != 0)
		return;
	const char *stage = json_string_value(json_object_get(root, "stage"));
	c->may_found = json_is_true(json_object_get(root, "founder")) && stage != NULL && strcmp(stage, "begun") == 0;
	json_decref(root);
}

int manager_config_read_file(const char *path, struct manager_config *ret_config, struct error *err)
{
	json_t *root;
	int code = json_read_file(path, LIMIT_CONFIG_FILE_BYTES, &root, err);
	if (code != 0)
		return code;
	code = manager_config_read(root, ret_config, err);
	json_decref(root);
	if (code != 0)
		return error_prefix(err, "%s: ", path);
	read_site_record(path, ret_config);
	return 0;
}
