#include "manager/cli/commands/version_commands.h"

#include "manager/api/plan/blocked_endpoints.h"
#include "manager/api/plan/plan.h"
#include "manager/cli/shell/ack_wait.h"
#include "manager/cli/shell/table.h"
#include "common/io/utc.h"

enum status report_vip(struct cli *cli, const struct ip_addr *vip, const char *what, uint64_t version)
{
	char text[IP_ADDR_TEXT_BYTES];
	return report_change(cli, "vip", ip_addr_format(vip, text), what, version, NULL);
}

enum status report_vip_with(struct cli *cli, const struct ip_addr *vip, const char *what, uint64_t version,
                            json_t *warnings)
{
	char text[IP_ADDR_TEXT_BYTES];
	return report_reviewed(cli, object_key_of_addr(OBJECT_VIP, vip), ip_addr_format(vip, text), what, version,
	                       warnings);
}

static enum status report(struct cli *cli, const struct object_key *reviewed, const char *noun, const char *name,
                          const char *what, uint64_t version, json_t *warnings)
{
	json_t *result = json_pack("{s:s, s:s, s:I, s:o*}", noun, name, "result", what, "version", (json_int_t)version,
	                           "warnings", warnings);
	if (reviewed != NULL)
		blocked_endpoints_add(cli->client, *reviewed, result);
	return change_report(cli, noun, result);
}

enum status report_change(struct cli *cli, const char *noun, const char *name, const char *what, uint64_t version,
                          json_t *warnings)
{
	return report(cli, NULL, noun, name, what, version, warnings);
}

enum status report_reviewed(struct cli *cli, struct object_key changed, const char *name, const char *what,
                            uint64_t version, json_t *warnings)
{
	const char *noun = changed.kind == OBJECT_VIP ? "vip" : changed.kind == OBJECT_GROUP ? "group" : "dip";
	return report(cli, &changed, noun, name, what, version, warnings);
}

enum status read_number_option(struct cli *cli, option_set bit, uint64_t *ret_number)
{
	struct error err = { 0 };
	if (options_get_u64(cli->options, bit, ret_number, &err) == 0)
		return STATUS_DONE;
	cli_complain("%s", err.text);
	return STATUS_USAGE;
}

enum status read_if_version(struct cli *cli, uint64_t *ret_version, bool *ret_given)
{
	*ret_given = options_has(cli->options, OPTION_IF_VERSION);
	return *ret_given ? read_number_option(cli, OPTION_IF_VERSION, ret_version) : STATUS_DONE;
}

static enum status get_versions(struct cli *cli, const struct ip_addr *vip, uint64_t version,
                                struct vip_version_list *ret_list)
{
	struct error err = { 0 };
	enum status status = cli_connect(cli);
	if (status == STATUS_DONE && client_get_versions(cli->client, vip, version, ret_list, &err) != 0)
		status = cli_report(&err);
	return status;
}

// ---- history ----

// The latest first.
static json_t *make_versions(const struct vip_version_list *list)
{
	json_t *array = json_array();
	for (uint32_t i = list->n; i > 0; i--) {
		const struct vip_version *v = &list->items[i - 1];
		json_array_append_new(array, json_pack("{s:I, s:o, s:s, s:b, s:b}", "version", (json_int_t)v->version, "time",
		                                       json_from_time(v->time_ms), "author", v->author, "deleted",
		                                       (int)v->is_delete, "present", (int)(i == list->n && !v->is_delete)));
	}
	return array;
}

static void print_table(json_t *versions)
{
	size_t i;
	json_t *v;
	json_array_foreach(versions, i, v)
	{
		const char *word = json_is_true(json_object_get(v, "deleted"))   ? "deleted"
		                   : json_is_true(json_object_get(v, "present")) ? "present"
		                                                                 : "";
		json_object_set_new(v, "what", json_string(word));
	}
	table_print_rows("<VERSION TIME AUTHOR WHAT", versions);
}

void print_versions(const struct cli *cli, const struct vip_version_list *list)
{
	if (cli->options->is_json)
		cli_print_json(make_versions(list));
	else
		print_table(make_versions(list));
}

enum status show_vip_history(struct cli *cli, const char *operand)
{
	struct ip_addr vip;
	struct vip_version_list list = { 0 };
	enum status status = cli_parse_addr("VIP", operand, &vip);
	if (status == STATUS_DONE)
		status = get_versions(cli, &vip, 0, &list);
	if (status != STATUS_DONE)
		return status;
	print_versions(cli, &list);
	vip_version_list_fini(&list);
	return STATUS_DONE;
}

// ---- one version ----

enum status get_vip_version(struct cli *cli, const struct ip_addr *vip, struct vip_config **ret_config)
{
	char text[IP_ADDR_TEXT_BYTES];
	uint64_t version;
	struct vip_version_list list = { 0 };
	enum status status = read_number_option(cli, OPTION_VERSION, &version);
	if (status == STATUS_DONE && version == 0) {
		cli_complain("--version: versions begin with 1");
		status = STATUS_USAGE;
	}
	if (status == STATUS_DONE)
		status = get_versions(cli, vip, version, &list);
	if (status != STATUS_DONE)
		return status;
	if (list.n == 0 || list.items[0].config == NULL) {
		cli_complain("vip: %s was deleted at version %llu", ip_addr_format(vip, text), (unsigned long long)version);
		status = STATUS_REFUSED;
	} else {
		*ret_config = list.items[0].config;
		list.items[0].config = NULL;
	}
	vip_version_list_fini(&list);
	return status;
}

// The rollback itself reports why a version cannot be read.
static void find_lost_protections(struct cli *cli, const struct ip_addr *vip, uint64_t to,
                                  struct lost_protections *lost)
{
	struct vip_version_list list = { 0 };
	struct error err = { 0 };
	lost->n = 0;
	if (client_get_versions(cli->client, vip, to, &list, &err) == 0 && list.n > 0)
		protections_compare_vips(store_lookup_vip(&cli->state, vip), list.items[0].config, lost);
	vip_version_list_fini(&list);
}

enum status roll_vip_back(struct cli *cli, const char *operand)
{
	struct ip_addr vip;
	uint64_t to = 0;
	uint64_t expect = 0;
	uint64_t version = 0;
	bool has_expect = false;
	bool is_unchanged = false;
	struct error err = { 0 };
	enum status status = cli_parse_addr("VIP", operand, &vip);
	if (status == STATUS_DONE)
		status = read_number_option(cli, OPTION_TO, &to);
	if (status == STATUS_DONE)
		status = read_if_version(cli, &expect, &has_expect);
	if (status == STATUS_DONE)
		status = cli_query(cli, query_addr(OBJECT_VIP, QUERY_KEY, &vip, 0));
	if (status != STATUS_DONE)
		return status;
	struct lost_protections lost;
	find_lost_protections(cli, &vip, to, &lost);
	if (client_roll_back(cli->client, &vip, to, has_expect ? &expect : NULL, &version, &is_unchanged, &err) != 0)
		return cli_report(&err);
	return report_vip_with(cli, &vip, is_unchanged ? "unchanged" : "rolled back", version,
	                       plan_add_lost(json_array(), &lost));
}
