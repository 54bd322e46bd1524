// Versions of VIPs: what operators ask of them, and edits, which include the way back to one.
#include "manager/io/queries/versions_query.h"

#include "common/base/memory.h"
#include "manager/core/distribution/visibility.h"
#include "manager/core/edits/vip_edits.h"
#include "manager/core/state/precheck.h"
#include "manager/core/trust/share.h"
#include "manager/io/peers/commands.h"
#include "manager/io/peers/copy_reads.h"
#include "manager/io/peers/peer.h"
#include "manager/io/peers/reply_filters.h"
#include "manager/io/peers/shares.h"

static void refuse_for_memory(struct peer *p, uint64_t request_id)
{
	struct error err = { 0 };
	error_set(&err, ERR_NO_MEMORY, "out of memory");
	server_send_error(p, request_id, &err);
}

// Gives a version that is kept a configuration of its own; none when it is a deletion. ERR_NO_MEMORY.
static int copy_config(const struct cluster_state *state, struct vip_version *v)
{
	const struct vip_trail *t = vip_versions_lookup(&state->versions, &v->vip);
	if (t == NULL || vip_trail_present(t)->version == v->version)
		vip_version_borrow_present(v, &state->store);
	return vip_version_own(v);
}

static bool is_present(const struct store *store, const struct ip_addr *id)
{
	struct vip_version v = { .vip = *id };
	vip_version_borrow_present(&v, store);
	return vip_version_has_document(&v);
}

// The version without its configuration.
static int find_version(const struct sight *sight, const struct ip_addr *vip, uint64_t version,
                        struct vip_version *ret_version, struct error *err)
{
	const struct cluster_state *state = sight->state;
	const bool is_seen = sight_has_version(sight, vip, version);
	char text[IP_ADDR_TEXT_BYTES];
	const struct vip_trail *t = vip_versions_lookup(&state->versions, vip);
	const struct vip_version *v = vip_versions_find(&state->versions, vip, version);
	ip_addr_format(vip, text);
	if (is_seen && v == NULL && t == NULL && version == VERSION_UNKNOWN && is_present(&state->store, vip)) {
		*ret_version = (struct vip_version){ .vip = *vip, .version = VERSION_UNKNOWN };
		return 0;
	}
	if (v == NULL || !is_seen || v->settings != NULL)
		return error_set(err, ERR_NOT_FOUND,
		                 "vip: version %llu of %s is not kept; `anantactl vip history %s` lists those that are",
		                 (unsigned long long)version, text, text);
	*ret_version = *v;
	return 0;
}

static int list_versions(const struct sight *sight, const struct ip_addr *vip, struct vip_version_list *list,
                         struct error *err)
{
	const struct cluster_state *state = sight->state;
	char text[IP_ADDR_TEXT_BYTES];
	const struct vip_trail *t = vip_versions_lookup(&state->versions, vip);
	struct vip_version unknown = { .vip = *vip, .version = VERSION_UNKNOWN };
	int code = 0;
	if ((t == NULL && !is_present(&state->store, vip)) || !sight_has_version(sight, vip, UINT64_MAX))
		return error_set(err, ERR_NOT_FOUND, "vip: %s is not configured, and has no recent history",
		                 ip_addr_format(vip, text));
	if (t == NULL)
		code = vip_version_list_append(list, &unknown);
	for (uint32_t i = 0; code == 0 && t != NULL && i < t->n; i++) {
		struct vip_version v = vip_version_bare(&t->nodes[i]->v);
		code = sight_has_version(sight, vip, v.version) ? vip_version_list_append(list, &v) : 0;
	}
	return code == 0 ? 0 : error_set(err, ERR_NO_MEMORY, "out of memory");
}

static int get_version(const struct sight *sight, const struct ip_addr *vip, uint64_t version,
                       struct vip_version_list *list, struct error *err)
{
	struct vip_version v;
	int code = find_version(sight, vip, version, &v, err);
	if (code != 0)
		return code;
	if (copy_config(sight->state, &v) != 0 || vip_version_list_append(list, &v) != 0)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	return 0;
}

// Each version comes with its settings, which are small.
static int list_settings(const struct sight *sight, struct vip_version_list *list, struct error *err)
{
	const struct vip_version first = { .vip = vip_version_settings_id, .version = VERSION_UNKNOWN };
	const struct vip_trail *t = vip_versions_lookup(&sight->state->versions, &first.vip);
	const uint32_t n = t != NULL ? t->n : 1;
	if (!sight_is_whole(sight))
		return error_set(err, ERR_DENIED, "settings: reading them needs the role operator or viewer");
	for (uint32_t i = 0; i < n; i++) {
		struct vip_version v = t != NULL ? t->nodes[i]->v : first;
		if (i + 1 == n)
			v.settings = (struct cluster_settings *)&sight->state->store.settings;
		if (vip_version_own(&v) != 0 || vip_version_list_append(list, &v) != 0)
			return error_set(err, ERR_NO_MEMORY, "out of memory");
	}
	return 0;
}

void versions_query_answer(struct peer *p, uint64_t request_id, const struct ip_addr *vip, uint64_t version)
{
	const struct sight sight = peer_sight(p);
	struct message m = { .type = MESSAGE_VERSIONS_REPLY, .request_id = request_id };
	struct error err = { 0 };
	const bool is_settings = version == 0 && ip_addr_equal(vip, &vip_version_settings_id);
	int code = is_settings    ? list_settings(&sight, &m.versions, &err)
	           : version == 0 ? list_versions(&sight, vip, &m.versions, &err)
	                          : get_version(&sight, vip, version, &m.versions, &err);
	if (code == 0)
		code = server_send(p, &m);
	if (code != 0 && err.code != 0)
		server_send_error(p, request_id, &err);
	else if (code == ERR_NO_MEMORY)
		refuse_for_memory(p, request_id);
	message_fini(&m);
}

// ---- edits ----

static int check_dip(const struct cluster_state *state, const struct vip_config *now, const struct ip_addr *dip,
                     uint64_t version, struct error *err)
{
	char text[IP_ADDR_TEXT_BYTES];
	if (store_lookup_address(&state->store, dip) != NULL || (now != NULL && vip_config_has_dip(now, dip)))
		return 0;
	return error_set(
		err, ERR_CONFLICT,
		"vip: DIP %s of version %llu is no longer attached; attach it first, or apply a document without it",
		ip_addr_format(dip, text), (unsigned long long)version);
}

// New connections must not be sent to where nobody is any more.
static int check_dips(const struct cluster_state *state, const struct vip_config *then, uint64_t version,
                      struct error *err)
{
	const struct vip_config *now = store_lookup_vip(&state->store, &then->vip);
	int code = 0;
	for (uint32_t i = 0; code == 0 && i < then->n_endpoints; i++)
		for (uint32_t k = 0; code == 0 && k < then->endpoints[i].n_dips; k++)
			code = check_dip(state, now, &then->endpoints[i].dips[k].dip, version, err);
	// In a network, this list may hold whole subnets.
	for (uint32_t i = 0; code == 0 && then->network[0] == '\0' && i < then->n_snat_dips; i++)
		code = check_dip(state, now, &then->snat_dips[i], version, err);
	return code == 0 && vip_config_has_vm(then) ? check_dip(state, now, &then->vm.dip, version, err) : code;
}

// A VIP that the caller may not see counts as absent. On success the caller finishes the change.
static int make_change(const struct sight *sight, const struct vip_edit *edit, struct change *ret_change,
                       struct error *err)
{
	const struct cluster_state *state = sight->state;
	const struct vip_config *now =
		sight_has_vip(sight, &edit->vip) ? store_lookup_vip(&state->store, &edit->vip) : NULL;
	if (edit->kind != VIP_EDIT_ROLLBACK)
		return vip_edits_resolve(edit, now, NULL, ret_change, err);
	struct vip_version_list then = { 0 };
	int code = get_version(sight, &edit->vip, edit->to_version, &then, err);
	const struct vip_config *config = then.n > 0 ? then.items[0].config : NULL;
	if (config != NULL)
		code = check_dips(state, config, edit->to_version, err);
	if (code == 0)
		code = vip_edits_resolve(edit, now, config, ret_change, err);
	vip_version_list_fini(&then);
	return code;
}

void versions_query_edit(struct peer *p, uint64_t request_id, const struct vip_edit *edit)
{
	const struct cluster_state *state = server_readable_state(p->server);
	const struct ip_addr *vip = &edit->vip;
	struct change change;
	struct error err = { 0 };
	// Even when nobody asked: what was looked at here must be what the command changes.
	struct vip_expect expect = { *vip, vip_versions_present(&state->versions, vip,
		                                                    store_lookup_vip(&state->store, vip) != NULL) };
	if (edit->has_expect)
		expect.version = edit->expect;
	const struct sight sight = peer_sight(p);
	if (make_change(&sight, edit, &change, &err) != 0) {
		cluster_state_name_members(state, &p->who, &err);
		server_send_error(p, request_id, &err);
		return;
	}
	if (edit->kind == VIP_EDIT_GIVE) { // a floating IP follows its VM into a network, or out of one
		const struct network *network = block_index_lookup(&state->index.blocks, &edit->dip);
		const bool is_own = network != NULL && strcmp(network->tenant, change.vip->tenant) == 0;
		(void)text_copy(change.vip->network, sizeof change.vip->network, is_own ? network->name : "");
	}
	struct command_terms terms = { .expects = { .n = 1, .capacity = 1, .items = &expect },
		                           .is_dry_run = edit->is_dry_run };
	const struct vip_config *now = store_lookup_vip(&state->store, vip);
	terms.takes_over = now != nullptr && !change.is_delete && strcmp(now->name, change.vip->name) != 0; // a rollback
	struct change_list changes = { .n = 1, .capacity = 1, .items = &change };
	account_charge_bytes(p->account, share_document_bytes(change.vip, NULL));
	// The commands that were in flight when this request came have finished (peers/shares.c).
	if (precheck_rights(state, &p->who, &changes, &err) == 0) {
		commands_on_request(p, request_id, &changes, &(struct snat_op_list){ 0 }, &terms);
	} else {
		p->server->shares->n_denied_early++;
		commands_refuse(p, request_id, &changes, &err);
	}
	change_fini(&change);
}
