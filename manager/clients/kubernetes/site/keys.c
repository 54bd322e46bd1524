// The keys that all nodes can read in the Secrets: they last for days, and end when a node leaves.
#include <string.h>

#include "common/base/scope.h"
#include "common/io/os/clock.h"
#include "common/io/os/log.h"
#include "common/io/os/pod.h"
#include "common/tls/credentials_files.h"
#include "common/tls/pki.h"
#include "manager/core/machines/lost_server.h"
#include "manager/clients/kubernetes/api/answer.h"
#include "manager/clients/kubernetes/site/round.h"

#define STAMP "ananta.io/published"

enum {
	DAY_S = 86400,
	LIFE_S = 2 * DAY_S, // of the context and the token, which are replaced daily
	IMPORT_S = 8, // all nodes have read a new context by then
	ACCOUNT_S = 120, // Kubernetes has deleted a deleted Node's pods by then, so their accounts can read no Secret
};

static const struct identity nodes_operator = { .role = IDENTITY_OPERATOR, .name = POD_SITE_OPERATOR };

static uint64_t now_s(void)
{
	return clock_ms(CLOCK_REALTIME) / 1000;
}

// The managers would refuse a context from the future, and a cut-off in the future would end all present keys.
static int check_clock(const struct site_round *r, struct error *err)
{
	const uint64_t site_s = cluster_reply_counter(&cluster_view_leader(&r->view)->reply, "site_time_us", 0) / 1000000;
	if (site_s == 0 || now_s() <= site_s + PKI_SKEW_S)
		return 0;
	return error_set(err, ERR_CONFLICT,
	                 "this node's clock is over an hour ahead of the site's time, so it cannot renew the Secrets");
}

void site_renew_root(const struct site_round *r)
{
	struct identity roots[SERVER_ROOT_IDENTITIES];
	(void)server_root_identities(r->own.name, roots);
	struct error err = {};
	json_auto_t *context = nullptr;
	int code = site_run_locally(SITE_WORDS("context", "create", roots[0].name, "--days", "3650"), &context, &err);
	if (code == 0)
		code = credentials_write_text(SITE_ROOTS_TLS, "ca.crt", kube_answer_text(context, "ca.crt"), false, &err);
	if (code == 0)
		code = credentials_replace_files(SITE_ROOTS_TLS, kube_answer_text(context, "tls.crt"),
		                                 kube_answer_text(context, "tls.key"), &err);
	if (code != 0)
		log_warn("site-warning", "text=\"%s\"", err.text);
}

// ---- the context and the token ----

// Returns the last second in which a departed node may have read the Secrets. Until its accounts have surely ended,
// this is the second of its departure.
static uint64_t last_access_s(const json_t *departure)
{
	const uint64_t left_s = (uint64_t)json_integer_value(departure);
	return now_s() > left_s + ACCOUNT_S ? left_s + ACCOUNT_S : left_s;
}

static uint64_t published_s(const struct site_round *r)
{
	return (uint64_t)json_integer_value(json_object_get(r->record, "published")) / 1000;
}

static bool has_present_cas(const json_t *context)
{
	SCOPED_MEMORY char *text = nullptr;
	return credentials_read_text(SITE_FILES "/manager-tls", "ca.crt", &text, &(struct error){}) == 0 &&
	       strcmp(text, kube_answer_text(context, "ca.crt")) == 0;
}

// The record may come from a backup, or hold a context that lasts a year, as 0.4.0 stored it.
static bool needs_new_context(const struct site_round *r)
{
	struct certificate c;
	const json_t *context = json_object_get(r->record, "context");
	const struct standing *status = store_lookup_standing(&r->state, &nodes_operator);
	json_t *departed = json_object_get(r->record, "departed");
	if (certificate_parse(kube_answer_text(context, "tls.crt"), &c, nullptr) != 0 || !has_present_cas(context))
		return true;
	if (c.until_s < now_s() + DAY_S || c.until_s > now_s() + LIFE_S + PKI_SKEW_S)
		return true;
	for (void *at = json_object_iter(departed); at != nullptr; at = json_object_iter_next(departed, at))
		if (published_s(r) <= last_access_s(json_object_iter_value(at)))
			return true;
	return status != nullptr && standing_covers(status, c.from_s, c.fingerprint) &&
	       !standing_covers(status, now_s() - PKI_SKEW_S, "");
}

// Returns true if both the record's list and its context name exactly these managers. A recovery writes the list, but
// leaves the context to the new leader.
static bool are_published(const struct site_round *r, const struct kube_managers *managers, const char *list)
{
	const json_t *listed = json_object_get(json_object_get(r->record, "context"), "managers");
	bool is_same = strcmp(list, kube_answer_text(r->record, "managers")) == 0 && json_array_size(listed) == managers->n;
	for (uint32_t i = 0; is_same && i < managers->n; i++) {
		const char *api = json_string_value(json_array_get(listed, i));
		is_same = api != nullptr && strcmp(api, managers->items[i]) == 0;
	}
	return is_same;
}

int site_publish_context(struct site_round *r, struct error *err)
{
	char list[KUBE_MANAGERS_TEXT_BYTES];
	struct kube_managers managers = {};
	const struct cluster_reply *leader = &cluster_view_leader(&r->view)->reply;
	const uint64_t now_ms = clock_ms(CLOCK_REALTIME);
	json_t *context;
	for (uint32_t i = 0; i < leader->n_replicas; i++)
		kube_managers_add(&managers, leader->replicas[i].api);
	if (are_published(r, &managers, kube_managers_format(&managers, list)) && !needs_new_context(r))
		return site_has_reports(r) ? site_save_record(r, err) : 0;
	TRY(check_clock(r, err));
	TRY(site_run_locally(SITE_WORDS("context", "create", POD_SITE_OPERATOR, "--days", "2"), &context, err));
	json_t *addresses = json_array();
	for (uint32_t i = 0; i < managers.n; i++)
		json_array_append_new(addresses, json_string(managers.items[i]));
	json_object_set_new(context, "managers", addresses);
	json_object_update_new(
		r->record, json_pack("{s:s, s:o, s:I}", "managers", list, "context", context, "published", (json_int_t)now_ms));
	return site_save_record(r, err);
}

// Clears *is_fresh unless the Secret has this stamp and a token.
static int check_stamp(struct kube_blocking *api, const char *name, const char *stamp, bool *is_fresh,
                       struct error *err)
{
	json_auto_t *secret = nullptr;
	TRY(kube_blocking_request(api, "GET", nullptr, &secret, err, "/api/v1/namespaces/%s/secrets/%s", api->namespace,
	                          name));
	const json_t *annotations = json_object_get(json_object_get(secret, "metadata"), "annotations");
	*is_fresh &= strcmp(kube_answer_text(annotations, STAMP), stamp) == 0 &&
	             json_object_get(json_object_get(secret, "data"), KUBE_SECRET_CONTROLLER_TOKEN) != nullptr;
	return 0;
}

// Writes `data` and the stamp into a Secret. Takes ownership of `data`.
static int write_stamped(struct kube_blocking *api, const char *name, const char *stamp, json_t *data,
                         struct error *err)
{
	json_t *patch = json_pack("{s:{s:{s:s}}, s:o}", "metadata", "annotations", STAMP, stamp, "stringData", data);
	return kube_blocking_request(api, "PATCH", patch, nullptr, err, "/api/v1/namespaces/%s/secrets/%s", api->namespace,
	                             name);
}

// The controller's token is renewed with the context. A kubelet takes over a minute to update a mounted Secret, so the
// token also goes into the Secret that the controller reads from the API server.
int site_publish_token(struct site_round *r, struct error *err)
{
	struct kube_blocking *api = &r->process->api;
	char stamp[2 * NAME_BYTES];
	const char *pool = kube_answer_text(r->values, "pool");
	bool is_fresh = true;
	json_auto_t *secret = nullptr;
	text_format(stamp, sizeof stamp, "%lld %s", json_integer_value(json_object_get(r->record, "published")), pool);
	TRY(check_stamp(api, KUBE_SECRET_NAME, stamp, &is_fresh, err));
	TRY(check_stamp(api, KUBE_IDENTITY_SECRET, stamp, &is_fresh, err));
	if (is_fresh)
		return 0;
	TRY(site_save_record(r, err)); // this fails if the node was fenced in the middle of its round
	TRY(site_run(r, SITE_WORDS("kubernetes", "add", SITE_TENANT, "--pool", pool, "--nodes", "vms", "--ttl", "2d"),
	             &secret, err));
	json_t *data = json_object_get(secret, "stringData");
	json_t *copy =
		json_pack("{s:s, s:s}", KUBE_SECRET_CONTROLLER_TOKEN, kube_answer_text(data, KUBE_SECRET_CONTROLLER_TOKEN),
	              KUBE_IDENTITY_TOKEN_MANAGERS, kube_answer_text(data, "managers"));
	TRY(write_stamped(api, KUBE_IDENTITY_SECRET, stamp, copy, err));
	return write_stamped(api, KUBE_SECRET_NAME, stamp, json_incref(data), err);
}

// ---- nodes that have left ----

int site_note_departure(struct site_round *r, const char *name, struct error *err)
{
	if (json_object_get(json_object_get(r->record, "departed"), name) != nullptr)
		return 0;
	TRY(check_clock(r, err));
	json_auto_t *note = json_pack("{s:{s:I}}", "departed", name, (json_int_t)now_s());
	json_object_update_recursive(r->record, note);
	return site_save_record(r, err);
}

// Refuses the identity's certificates that are valid from this second or an earlier one. A revocation would also end
// the access tokens that people have created in the pods.
static int cut_off(const struct site_round *r, struct identity who, uint64_t from_s, struct error *err)
{
	const struct standing *old = store_lookup_standing(&r->state, &who);
	struct change put = { .key = object_key_of_identity(OBJECT_STANDING, &who),
		                  .standing = { .id = identity_id(&who), .who = who, .revoked_ms = from_s * 1000 + 999 } };
	if (old != nullptr && (old->state != STANDING_ADMITTED || old->revoked_ms >= put.standing.revoked_ms))
		return 0;
	return client_command(r->client, &(struct change_list){ 1, 1, &put }, &(uint64_t){ 0 }, err);
}

// Cuts off the certificates that a departed node may hold. The cut-offs differ, because anantactl dates its
// certificates back, while the managers date the controller's certificate after the cut-off.
static int end_keys(const struct site_round *r, const char *node, const json_t *departure, uint64_t until_s,
                    struct error *err)
{
	struct identity roots[SERVER_ROOT_IDENTITIES];
	const uint32_t n_roots = server_root_identities(node, roots);
	TRY(cut_off(r, nodes_operator, until_s - PKI_SKEW_S, err));
	TRY(cut_off(r, (struct identity){ .role = IDENTITY_TENANT, .name = SITE_TENANT }, until_s, err));
	for (uint32_t i = 0; i < n_roots; i++)
		TRY(cut_off(r, roots[i], (uint64_t)json_integer_value(departure) - PKI_SKEW_S, err));
	return 0;
}

int site_end_departed_keys(struct site_round *r, struct error *err)
{
	json_t *departed = json_object_get(r->record, "departed");
	const size_t n_before = json_object_size(departed);
	for (void *at = json_object_iter(departed), *next; at != nullptr; at = next) {
		const json_t *departure = json_object_iter_value(at);
		const uint64_t until_s = last_access_s(departure);
		next = json_object_iter_next(departed, at);
		if (published_s(r) <= until_s || (now_s() < published_s(r) + IMPORT_S && now_s() < until_s + ACCOUNT_S / 2))
			continue;
		TRY(end_keys(r, json_object_iter_key(at), departure, until_s, err));
		if (until_s > (uint64_t)json_integer_value(departure))
			json_object_del(departed, json_object_iter_key(at));
	}
	return json_object_size(departed) != n_before ? site_save_record(r, err) : 0;
}
