#include "manager/clients/cli/site/restore.h"

#include <limits.h>
#include <stdcountof.h>

#include "common/base/scope.h"
#include "common/model/value_text.h"
#include "manager/clients/cli/cluster/cluster_commands.h"
#include "manager/clients/cli/cluster/repair_commands.h"
#include "manager/clients/cli/pki/revocation_commands.h"
#include "manager/clients/cli/site/cluster.h"
#include "manager/clients/rpc/transaction.h"
#include "manager/core/machines/lost_server.h"

static int load_backup(const struct site_request *r, struct error *err)
{
	const struct cluster_view *view;
	TRY(site_cluster_view(SITE_OPERATOR_DIR, &view, err));
	if (cluster_view_best(view)->cluster_id == r->backup.cluster_id)
		return 0;
	SCOPED(cli_fini) struct cli cli = {};
	TRY(site_cluster_connect_operator(&cli, err));
	return backup_load(&cli, r->restore, r->old_certificates, err);
}

// The site's old managers yield to this one when they come back. If one of them leads at this very moment, the site was
// not lost, and the operator may only be testing the backup. Then neither side ends by itself.
static int supersede_site(const struct cli *cli, const struct site_request *r, struct error *warning, struct error *err)
{
	static struct cluster_view view;
	struct replica_info own;
	struct client_config old = cli_managers(cli);
	const struct lineage *listed = &r->backup.managers;
	if (!site_cluster_read_own(&own))
		return error_set(err, ERR_IO, "%s cannot be read", site_roles[JOIN_MANAGER].config);
	for (old.n_managers = 0; old.n_managers < listed->n_managers && old.n_managers < REPLICAS_MAX; old.n_managers++)
		old.managers[old.n_managers] = listed->managers[old.n_managers].api;
	TRY(cluster_view_ask(&old, false, &view, err));
	for (const struct replica_view *m = view.items; m < view.items + view.n; m++)
		if (m->has_answered && m->reply.is_leader && m->reply.cluster_id == r->backup.cluster_id &&
		    strcmp(m->info.api, own.api) != 0) {
			error_set(warning, ERR_CONFLICT,
			          "the site of this backup still runs, with its leader at %s. `status` fails on both until you "
			          "reset this machine, or choose one with `anantactl cluster keep`",
			          m->info.api);
			return 0;
		}
	return repair_send(cli, own.api, REPAIR_SUPERSEDE, "", err);
}

static int fetch_state(struct cli *cli, struct error *err)
{
	static const enum object_kind kinds[] = { OBJECT_HOST, OBJECT_VIP, OBJECT_STANDING, OBJECT_POOL };
	store_fini(&cli->state);
	TRY(client_query(cli->client, query_all(OBJECT_MUX, 0), &cli->state, err));
	for (size_t i = 0; i < countof(kinds); i++)
		TRY(client_query_more(cli->client, query_all(kinds[i], 0), &cli->state, err));
	return 0;
}

// Lets this machine take the place of the backup's server with this name or address. The fetched state has no managers
// and no DIPs, so this machine's manager stays, and the old addresses count as free.
static int succeed_server(struct cli *cli, const struct join_machine *own, const char *key, struct error *err)
{
	const struct ip_addr addrs[2] = { own->addr, own->addr6 };
	struct lost_server lost;
	SCOPED(change_list_fini) struct change_list changes = {};
	uint64_t version;
	bool is_unchanged;
	TRY(fetch_state(cli, err));
	if (!lost_server_find(&cli->state, key, &lost))
		return 0;
	if (strcmp(lost.name, own->name) == 0 && memcmp(lost.addrs, addrs, sizeof addrs) == 0)
		return 0;
	int code = lost_server_remove(&lost, &changes);
	if (code == 0)
		code = lost_server_move_dips(&cli->state, lost.addrs, addrs, &changes);
	if (code == 0)
		code = lost_server_move_preferences(&cli->state, lost.name, own->name, &changes);
	if (code != 0)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	return transaction_submit(cli->client, &changes, &(struct command_terms){}, &version, &is_unchanged, err);
}

// The backup may say that an earlier machine of this name was removed or replaced.
static int admit_role(const struct store *state, const struct site *s, enum join_role role, struct error *err)
{
	char certificate[PATH_MAX];
	struct identity who = { .role = site_roles[role].identity };
	memcpy(who.name, s->name, sizeof who.name);
	const struct standing *old = store_lookup_standing(state, &who);
	if (old == nullptr)
		return 0;
	text_format(certificate, sizeof certificate, "%s/tls.crt", site_roles[role].tls_dir);
	struct change put = { .key = object_key_of_identity(OBJECT_STANDING, &who),
		                  .standing = { .id = identity_id(&who), .who = who, .state = STANDING_ADMITTED } };
	if (certificates_admit(certificate, old, &put.standing, err) != 0)
		return error_prefix(err, "the certificate of the %s: ", site_roles[role].name);
	return site_cluster_send(&put, err);
}

int restore_site(const struct site *s, const struct site_request *r, struct error *warning, struct error *err)
{
	const struct join_machine own = site_machine(s);
	const char *keys[] = { own.name, IP_ADDR_TEXT(&own.addr), IP_ADDR_TEXT(&own.addr6) };
	SCOPED(cli_fini) struct cli cli = {};
	TRY(load_backup(r, err));
	TRY(site_cluster_connect(SITE_OPERATOR_DIR, &cli, err));
	for (size_t i = 0; i < countof(keys); i++)
		TRY(succeed_server(&cli, &own, keys[i], err));
	TRY(fetch_state(&cli, err));
	SITE_EACH_ROLE (role, s->roles & ~(1u << JOIN_MANAGER))
		TRY(admit_role(&cli.state, s, role, err));
	return supersede_site(&cli, r, warning, err);
}
