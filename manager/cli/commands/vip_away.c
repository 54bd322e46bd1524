#include "manager/cli/commands/vip_away.h"

#include "manager/cli/commands/version_commands.h"
#include "common/io/utc.h"

// ---- showing ----

// The next mark of the VIP, in both arrays one after the other. NULL: there is none.
static const struct store_mark *next_mark(const struct store *state, const struct ip_addr *vip, uint32_t *i)
{
	while (*i < state->diverted_vips.n + state->blackholed_vips.n) {
		uint32_t at = (*i)++;
		const struct store_mark *m = at < state->diverted_vips.n
		                                 ? store_mark_at(&state->diverted_vips, at)
		                                 : store_mark_at(&state->blackholed_vips, at - state->diverted_vips.n);
		if (ip_addr_equal(&m->key.addr, vip))
			return m;
	}
	return NULL;
}

static const char *word_of(const struct store_mark *m)
{
	return m->key.kind == OBJECT_VIP_DIVERT ? "diverted" : "withdrawn";
}

static const char *cause_of(const struct store_mark *m)
{
	return m->info.cause[0] != '\0' ? m->info.cause : "an operator asked for it";
}

void vip_away_print(const struct store *state, const struct ip_addr *vip)
{
	char since[UTC_TEXT_BYTES];
	char until[UTC_TEXT_BYTES];
	uint32_t i = 0;
	for (const struct store_mark *m; (m = next_mark(state, vip, &i)) != NULL;) {
		printf("away     %s since %s", word_of(m), utc_format(m->info.since_ms, since));
		if (m->info.until_ms != 0)
			printf(", until %s", utc_format(m->info.until_ms, until));
		printf(": %s\n", cause_of(m));
	}
}

json_t *vip_away_make(const struct store *state, const struct ip_addr *vip)
{
	json_t *list = json_array();
	uint32_t i = 0;
	for (const struct store_mark *m; (m = next_mark(state, vip, &i)) != NULL;)
		json_array_append_new(list,
		                      json_pack("{s:s, s:o, s:o, s:s, s:s*}", "what", word_of(m), "since",
		                                json_from_time(m->info.since_ms), "until", json_from_time(m->info.until_ms),
		                                "cause", cause_of(m), "only_at", m->info.mux[0] != '\0' ? m->info.mux : NULL));
	return list;
}

// ---- commands ----

static enum status take_away(struct cli *cli, const char *operand, enum object_kind kind, const char *what)
{
	uint64_t version;
	struct ip_addr vip;
	enum status status = cli_parse_addr("VIP", operand, &vip);
	struct change put = { .key = object_key_of_addr(kind, &vip) };
	if (status == STATUS_DONE)
		status = cli_send_change(cli, &put, &version);
	return status != STATUS_DONE ? status : report_vip(cli, &vip, what, version);
}

enum status blackhole_vip(struct cli *cli, const char *operand)
{
	return take_away(cli, operand, OBJECT_VIP_BLACKHOLE, "withdrawn");
}

enum status divert_vip(struct cli *cli, const char *operand)
{
	return take_away(cli, operand, OBJECT_VIP_DIVERT, "diverted");
}

static enum status send_deletes(struct cli *cli, const struct store *state, const struct ip_addr *vip,
                                uint64_t *ret_version)
{
	struct change items[4]; // of two kinds, an operator's and the managers'
	struct change_list deletes = { .capacity = 4, .items = items };
	struct error err = { 0 };
	uint32_t i = 0;
	for (const struct store_mark *m; deletes.n < 4 && (m = next_mark(state, vip, &i)) != NULL;)
		items[deletes.n++] = (struct change){ .key = m->key, .is_delete = true };
	if (deletes.n == 0) {
		cli_complain("vip: it is neither diverted nor withdrawn");
		return STATUS_REFUSED;
	}
	return client_command(cli->client, &deletes, ret_version, &err) == 0 ? STATUS_DONE : cli_report(&err);
}

enum status restore_vip(struct cli *cli, const char *operand)
{
	uint64_t version;
	struct ip_addr vip;
	const struct store *state = &cli->state;
	enum status status = cli_parse_addr("VIP", operand, &vip);
	if (status == STATUS_DONE)
		status = cli_query(cli, query_addr(OBJECT_VIP, QUERY_KEY, &vip, 0));
	if (status != STATUS_DONE)
		return status;
	status = send_deletes(cli, state, &vip, &version);
	return status != STATUS_DONE ? status : report_vip(cli, &vip, "restored", version);
}

// ---- the policy ----

// The VIP as it is now, and at which version, so that nobody else's change is undone.
int get_present_vip(struct cli *cli, const struct ip_addr *vip, struct vip_version_list *ret_list, struct error *err)
{
	char text[IP_ADDR_TEXT_BYTES];
	struct vip_version_list all = { 0 };
	int code = client_get_versions(cli->client, vip, 0, &all, err);
	if (code != 0)
		return code;
	bool is_there = all.n > 0 && !all.items[all.n - 1].is_delete;
	uint64_t version = is_there ? all.items[all.n - 1].version : 0;
	vip_version_list_fini(&all);
	if (!is_there)
		return error_set(err, ERR_NOT_FOUND, "vip: %s is not configured", ip_addr_format(vip, text));
	return client_get_versions(cli->client, vip, version, ret_list, err);
}

static enum status put_policy(struct cli *cli, const struct ip_addr *vip, enum overload_policy policy)
{
	uint64_t version;
	bool is_unchanged = false;
	struct error err = { 0 };
	struct vip_version_list list = { 0 };
	if (get_present_vip(cli, vip, &list, &err) != 0)
		return cli_report(&err);
	struct vip_expect expect = { .vip = *vip, .version = list.items[0].version };
	struct command_terms terms = { .expects = { .n = 1, .capacity = 1, .items = &expect } };
	struct change put = { .key = object_key_of_addr(OBJECT_VIP, vip), .vip = list.items[0].config };
	list.items[0].config = NULL;
	vip_version_list_fini(&list);
	put.vip->on_overload = policy;
	enum status status = cli_submit_change(cli, &put, &terms, &version, &is_unchanged);
	return status != STATUS_DONE ? status : report_vip(cli, vip, is_unchanged ? "unchanged" : "applied", version);
}

enum status set_vip_policy(struct cli *cli, const char *operand)
{
	struct ip_addr vip;
	enum overload_policy policy;
	const char *name = options_get(cli->options, OPTION_ON_OVERLOAD);
	enum status status = cli_parse_addr("VIP", operand, &vip);
	if (status == STATUS_DONE && !overload_policy_parse(name, &policy)) {
		cli_complain("--on-overload: must be police, divert or blackhole, got \"%.40s\"", name);
		status = STATUS_USAGE;
	}
	if (status == STATUS_DONE)
		status = cli_connect(cli);
	return status != STATUS_DONE ? status : put_policy(cli, &vip, policy);
}
