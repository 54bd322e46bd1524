#include "manager/clients/gateway/callers.h"

#include <search.h>
#include <sys/param.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "manager/clients/documents/json_values.h"

enum { BAD_TOKEN_KEPT_US = 60000000 };

static int compare_keys(const void *a, const void *b)
{
	return memcmp(a, b, sizeof(struct caller_key));
}

static struct caller_key make_key(const struct callers *all, const char *text)
{
	return (struct caller_key){ { siphash24(all->secrets[0], text, strlen(text)),
		                          siphash24(all->secrets[1], text, strlen(text)) } };
}

static void *lookup_in_tree(void *const *tree, struct caller_key key)
{
	void **found = tfind(&key, tree, compare_keys);
	return found != nullptr ? *found : nullptr;
}

static void *find_or_insert(void **tree, struct caller_key key, size_t size)
{
	void *found = lookup_in_tree(tree, key);
	if (found != nullptr)
		return found;
	SCOPED_MEMORY struct caller_key *item = memory_array(1, size);
	if (item == nullptr)
		return nullptr;
	*item = key;
	if (tsearch(item, tree, compare_keys) == nullptr)
		return nullptr;
	return TAKE(item);
}

static void remove_from_tree(void **tree, void *item)
{
	(void)tdelete(item, tree, compare_keys);
	memory_free(item);
}

void callers_init(struct callers *all, uint32_t requests_per_s, uint32_t failures_per_s)
{
	memset(all, 0, sizeof *all);
	all->requests_per_s = requests_per_s;
	all->failures_per_s = failures_per_s;
	all->anonymous.lane.class = LANE_OF_ANONYMOUS;
	TAILQ_INIT(&all->by_use);
}

void callers_fini(struct callers *all)
{
	tdestroy(all->by_token, memory_free);
	tdestroy(all->accounts, memory_free);
}

struct known_caller *callers_lookup(struct callers *all, const char *token)
{
	struct known_caller *c = lookup_in_tree(&all->by_token, make_key(all, token));
	if (c == nullptr || c->is_refused)
		return nullptr;
	TAILQ_REMOVE(&all->by_use, c, link);
	TAILQ_INSERT_TAIL(&all->by_use, c, link);
	return c;
}

static void forget_oldest(struct callers *all)
{
	struct known_caller *c = TAILQ_FIRST(&all->by_use);
	while (c != nullptr && c->n_refs > 0)
		c = TAILQ_NEXT(c, link);
	if (c == nullptr)
		return;
	if (--c->account->n_callers == 0)
		remove_from_tree(&all->accounts, c->account);
	TAILQ_REMOVE(&all->by_use, c, link);
	remove_from_tree(&all->by_token, c);
	all->n--;
}

static bool enrol_caller(struct callers *all, struct known_caller *c, const json_t *session, uint64_t now_ms)
{
	if (all->n >= CALLERS_MAX)
		forget_oldest(all);
	c->account = find_or_insert(&all->accounts, make_key(all, json_get_text(session, "who")), sizeof *c->account);
	if (c->account == nullptr) {
		remove_from_tree(&all->by_token, c);
		return false;
	}
	if (c->account->n_callers++ == 0 && strcmp(json_get_text(session, "role"), "operator") == 0)
		c->account->lane.class = LANE_OF_OPERATOR;
	token_bucket_init(&c->rate, all->requests_per_s, all->requests_per_s, mono_from_us(now_ms * 1000));
	TAILQ_INSERT_TAIL(&all->by_use, c, link);
	all->n++;
	return true;
}

// Callers with the same key may share answers. A grant can widen between the check of a token and its next use, so an
// identity with a grant gets a key of its own.
static struct caller_key make_visibility_key(const struct callers *all, const json_t *session)
{
	const char *role = json_get_text(session, "role");
	const bool is_fixed = strcmp(role, "operator") == 0 || strcmp(role, "viewer") == 0;
	const struct caller_key sight = make_key(all, json_get_text(session, "sight"));
	const struct caller_key owner = make_key(all, is_fixed ? "" : json_get_text(session, "who"));
	return (struct caller_key){ { sight.words[0], owner.words[1] } };
}

struct known_caller *callers_learn(struct callers *all, const char *token, const json_t *session, uint64_t asked_ms)
{
	struct known_caller *c = find_or_insert(&all->by_token, make_key(all, token), sizeof *c);
	if (c == nullptr || (c->account == nullptr && !enrol_caller(all, c, session, asked_ms)))
		return nullptr;
	if (asked_ms < c->verified_ms) // a later answer has overtaken this one
		return c;
	c->sight = make_visibility_key(all, session);
	c->is_tenant = strcmp(json_get_text(session, "role"), "tenant") == 0;
	c->is_placer = strcmp(json_get_text(session, "role"), "placer") == 0;
	c->n_tenants = (uint32_t)json_array_size(json_object_get(session, "tenants"));
	c->is_refused = false;
	c->verified_ms = asked_ms;
	return c;
}

bool account_has_room(const struct account *a, bool is_crowded)
{
	if (!is_crowded || a->lane.class == LANE_OF_OPERATOR)
		return a->n_bytes <= ACCOUNT_BYTES;
	return a->n_bytes <= ACCOUNT_SMALL_BYTES;
}

void account_hold(struct account *a, enum held kind, size_t n_old, size_t n_new)
{
	a->n_bytes += n_new - n_old;
	a->n_held[kind] += n_new - n_old;
	a->lane.holds_large = a->n_held[HELD_LARGE_ANSWER] > ACCOUNT_ANSWERS_BYTES;
	a->lane.holds_all = a->n_held[HELD_SMALL_ANSWER] > ACCOUNT_ANSWERS_BYTES;
}

void callers_count_request(struct callers *all, struct account *a, int change)
{
	a->n_requests += (uint32_t)change;
	if (a->lane.class == LANE_OF_OTHERS)
		all->n_of_others += (uint32_t)change;
}

bool callers_leave_reserve(const struct callers *all, const struct account *a, uint32_t n_connections)
{
	const uint32_t n_reserved = MAX(n_connections / CALLERS_RESERVE_PART, 2);
	const uint32_t n_shared = n_connections - n_reserved;
	if (a->lane.class == LANE_OF_OPERATOR)
		return true;
	if (a->lane.class == LANE_OF_ANONYMOUS) // an operator with a new token may be among them
		return MIN(all->n_of_others, n_shared) + a->lane.n_waiting + a->lane.n_running < n_shared + n_reserved / 2;
	return all->n_of_others <= n_shared && a->n_requests <= 2 * (n_shared - all->n_of_others);
}

struct known_caller *caller_ref(struct known_caller *c)
{
	if (c != nullptr)
		c->n_refs++;
	return c;
}

void caller_unref(struct known_caller *c)
{
	if (c != nullptr)
		c->n_refs--;
}

static size_t find_source(const struct callers *all, const struct ip_addr *from)
{
	return siphash24(all->secrets[0], from->bytes, ip_addr_is_v4(from) ? 16 : 8) % CALLERS_SOURCES;
}

static size_t find_token(const struct callers *all, const struct ip_addr *from, const char *token)
{
	return (make_key(all, token).words[0] + find_source(all, from)) % CALLERS_SOURCES;
}

// Unlike a token bucket this keeps a debt, so requests that were admitted together all count.
static void add_debt(const struct callers *all, uint64_t *forgiven_us, uint64_t now_ms)
{
	*forgiven_us = MAX(*forgiven_us, now_ms * 1000) + 1000000 / all->failures_per_s;
}

void callers_count_failure(struct callers *all, const struct ip_addr *from, const char *token, uint64_t now_ms)
{
	uint64_t *of_token = &all->token_forgiven_us[find_token(all, from, token)];
	const bool is_repeated = *of_token != 0 && *of_token + BAD_TOKEN_KEPT_US > now_ms * 1000;
	if (token[0] != '\0')
		add_debt(all, of_token, now_ms);
	if (token[0] == '\0' || !is_repeated)
		add_debt(all, &all->forgiven_us[find_source(all, from)], now_ms);
}

uint32_t callers_penalty_s(const struct callers *all, const struct ip_addr *from, const char *token, uint64_t now_ms)
{
	const uint64_t of_token = token[0] != '\0' ? all->token_forgiven_us[find_token(all, from, token)] : 0;
	const uint64_t forgiven_ms = MAX(all->forgiven_us[find_source(all, from)], of_token) / 1000;
	const uint64_t debt_s = forgiven_ms > now_ms ? (forgiven_ms - now_ms) / 1000 : 0;
	return debt_s < CALLERS_FAILURE_BURST_S ? 0 : (uint32_t)(debt_s - CALLERS_FAILURE_BURST_S + 1);
}
