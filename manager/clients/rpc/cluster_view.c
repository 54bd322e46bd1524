#include "manager/clients/rpc/cluster_view.h"

#include <string.h>

#include "common/base/text.h"

static struct replica_view *find_by_api(struct cluster_view *v, const char *api)
{
	for (uint32_t i = 0; i < v->n; i++)
		if (strcmp(v->items[i].info.api, api) == 0)
			return &v->items[i];
	return NULL;
}

static struct replica_view *find_by_id(struct cluster_view *v, uint64_t id)
{
	for (uint32_t i = 0; i < v->n; i++)
		if (v->items[i].info.id == id)
			return &v->items[i];
	return NULL;
}

static void add_api(struct cluster_view *v, const char *api)
{
	if (find_by_api(v, api) == NULL && v->n < 2 * REPLICAS_MAX)
		(void)text_copy(v->items[v->n++].info.api, ENDPOINT_TEXT_BYTES, api);
}

struct view_request {
	const struct client_config *config;
	bool wants_digest;
};

static int ask_at_once(struct replica_view *managers, uint32_t n, void *user)
{
	const struct view_request *wanted = user;
	const struct client_config *config = wanted->config;
	struct message request = { .type = MESSAGE_CLUSTER_REQUEST,
		                       .bearer = config->bearer,
		                       .accepts_copy = config->accepts_copy,
		                       .wants_digest = wanted->wants_digest };
	const char *addresses[2 * REPLICAS_MAX] = { 0 };
	struct message replies[2 * REPLICAS_MAX];
	bool ok[2 * REPLICAS_MAX];
	struct error errs[2 * REPLICAS_MAX];
	for (uint32_t i = 0; i < n; i++)
		addresses[i] = managers[i].info.api;
	int code = client_ask_all(config->credentials, n, addresses, config->timeout_ms, &request, replies, ok, errs);
	for (uint32_t i = 0; code == 0 && i < n; i++) {
		managers[i].has_answered = ok[i] && replies[i].type == MESSAGE_CLUSTER_REPLY;
		managers[i].err = errs[i];
		managers[i].offers_copy = ok[i] && replies[i].copy_of != 0;
		if (managers[i].has_answered)
			managers[i].reply = replies[i].cluster;
		if (ok[i])
			message_fini(&replies[i]);
	}
	return code;
}

// What the answers say of the members: their numbers and addresses, also of those that did not answer.
static void learn_members(struct cluster_view *v)
{
	for (uint32_t i = 0; i < v->n; i++) {
		const struct cluster_reply *reply = &v->items[i].reply;
		for (uint32_t k = 0; v->items[i].has_answered && k < reply->n_replicas; k++) {
			if (reply->replicas[k].api[0] == '\0')
				continue; // it is leaving, and nobody knows where it answers
			add_api(v, reply->replicas[k].api);
			struct replica_view *member = find_by_api(v, reply->replicas[k].api);
			if (member != NULL)
				member->info = reply->replicas[k];
		}
	}
}

// Two addresses of one manager are one line; and in the order of their numbers.
static void sort_members(struct cluster_view *v)
{
	for (uint32_t i = 1; i < v->n; i++) {
		struct replica_view item = v->items[i];
		uint32_t k = i;
		for (; k > 0 && v->items[k - 1].info.id > item.info.id; k--)
			v->items[k] = v->items[k - 1];
		v->items[k] = item;
	}
}

const struct replica_view *cluster_view_leader(const struct cluster_view *v)
{
	const struct replica_view *leader = NULL;
	for (uint32_t i = 0; i < v->n; i++) {
		const struct replica_view *r = &v->items[i];
		if (r->has_answered && r->reply.is_leader && (leader == NULL || r->reply.term > leader->reply.term))
			leader = r;
	}
	return leader;
}

// The leader's word on who is a member counts; without one, that of all who have a part in a cluster.
static void judge_members(struct cluster_view *v)
{
	const struct replica_view *leader = cluster_view_leader(v);
	for (uint32_t i = 0; i < v->n; i++) {
		const struct cluster_reply *reply = &v->items[i].reply;
		if (!v->items[i].has_answered || reply->stage != STAGE_MEMBER || (leader != NULL && leader != &v->items[i]))
			continue;
		for (uint32_t k = 0; k < reply->n_replicas; k++) {
			// Another history of the site may have given the same number to another manager.
			const struct replica_info *info = &reply->replicas[k];
			struct replica_view *member = info->api[0] != '\0' ? find_by_api(v, info->api) : find_by_id(v, info->id);
			if (member == NULL)
				continue;
			member->is_member = true;
			member->info.id = info->id;
			member->info.state = info->state;
		}
	}
}

// A member without its log can neither vote nor help in a recovery.
static void find_lost_data(struct cluster_view *v)
{
	for (struct replica_view *r = v->items; r < v->items + v->n; r++) {
		const bool had_data = r->is_member && r->info.state != MEMBER_JOINS;
		if (!r->has_answered || r->reply.stage != STAGE_NEW ||
		    (!had_data && cluster_reply_counter(&r->reply, "data_lost", 0) == 0))
			continue;
		r->has_answered = false;
		r->has_lost_data = true;
		error_set(&r->err, ERR_UNAVAILABLE, "it has lost its data");
	}
}

const struct replica_view *cluster_view_hidden_leader(const struct cluster_view *v)
{
	if (cluster_view_leader(v) != NULL)
		return NULL;
	for (const struct replica_view *r = v->items; r < v->items + v->n; r++)
		for (const struct replica_view *other = v->items; r->has_answered && other < v->items + v->n; other++)
			if (other->is_member && other->info.id == r->reply.leader_id && !other->has_answered &&
			    !other->has_lost_data)
				return other;
	return NULL;
}

// A leader that is removing itself has no address in its own list, and is not separate from anybody.
static bool lacks_address_of(const struct cluster_reply *side, const struct cluster_reply *other)
{
	for (const struct replica_info *m = other->replicas; m < other->replicas + other->n_replicas; m++)
		if (m->id == other->id && m->api[0] != '\0')
			return !cluster_reply_has_member_at(side, m->api);
	return false;
}

static bool keeps_leading(const struct cluster_reply *reply)
{
	return reply->is_leader && !reply->is_yielding && reply->cluster_id != 0;
}

const struct replica_view *cluster_view_separate_leader(const struct cluster_view *v, const struct cluster_reply *own)
{
	if (!keeps_leading(own))
		return NULL;
	for (const struct replica_view *r = v->items; r < v->items + v->n; r++) {
		if (!r->has_answered || !keeps_leading(&r->reply) || r->reply.cluster_id != own->cluster_id)
			continue;
		if (lacks_address_of(own, &r->reply) && lacks_address_of(&r->reply, own))
			return r;
	}
	return NULL;
}

// A caller learns nothing, not even the addresses, unless a manager has accepted the token and the leader has not refused it.
// A follower never refuses a token, because it may lag.
static int check_bearer(const struct cluster_view *v, struct error *err)
{
	for (const struct replica_view *r = v->items; r < v->items + v->n; r++)
		if (r->err.code == ERR_UNAUTHENTICATED || r->err.code == ERR_LIMIT)
			return error_copy(err, &r->err);
	return cluster_view_best(v)->id != 0
	           ? 0
	           : error_set(err, ERR_UNAVAILABLE, "no manager answers that can verify the token");
}

int cluster_view_complete(struct cluster_view *v, cluster_view_ask_fn *ask, void *user, struct error *err)
{
	uint32_t n_given = v->n;
	int code = ask(v->items, n_given, user);
	learn_members(v);
	if (code == 0 && v->n > n_given)
		code = ask(v->items + n_given, v->n - n_given, user);
	for (uint32_t i = 0; i < v->n; i++) // who was asked at an address that no manager names is still itself
		if (v->items[i].has_answered && v->items[i].info.id == 0 && find_by_id(v, v->items[i].reply.id) == NULL)
			v->items[i].info.id = v->items[i].reply.id;
	judge_members(v);
	find_lost_data(v);
	sort_members(v);
	return code == 0 ? 0 : error_set(err, ERR_NO_MEMORY, "out of memory");
}

void cluster_view_ignore(struct cluster_view *v, struct replica_view *manager)
{
	manager->has_answered = false;
	for (uint32_t i = 0; i < v->n; i++)
		v->items[i].is_member = false;
	judge_members(v);
}

int cluster_view_ask(const struct client_config *config, bool wants_digest, struct cluster_view *v, struct error *err)
{
	memset(v, 0, sizeof *v);
	for (uint32_t i = 0; i < config->n_managers; i++)
		add_api(v, config->managers[i]);
	const int code = cluster_view_complete(v, ask_at_once, &(struct view_request){ config, wants_digest }, err);
	if (code != 0)
		return code;
	return config->bearer.secret[0] != '\0' ? check_bearer(v, err) : 0;
}

const struct cluster_reply *cluster_view_best(const struct cluster_view *v)
{
	static const struct cluster_reply nothing;
	const struct replica_view *leader = cluster_view_leader(v);
	const struct cluster_reply *best = leader != NULL ? &leader->reply : &nothing;
	for (uint32_t i = 0; leader == NULL && i < v->n; i++)
		if (v->items[i].has_answered && v->items[i].reply.version >= best->version)
			best = &v->items[i].reply;
	return best;
}

bool cluster_reply_has_member_at(const struct cluster_reply *reply, const char *api)
{
	for (uint32_t i = 0; i < reply->n_replicas; i++)
		if (strcmp(reply->replicas[i].api, api) == 0)
			return true;
	return false;
}

uint64_t cluster_reply_counter(const struct cluster_reply *reply, const char *text, uint64_t otherwise)
{
	return counter_value(reply->counters, reply->n_counters, text, otherwise);
}

bool cluster_reply_is_filtered(const struct cluster_reply *reply)
{
	return cluster_reply_counter(reply, "lease_version", UINT64_MAX) == UINT64_MAX;
}
