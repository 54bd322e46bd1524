#include "manager/gateway/callers.h"

#include <search.h>
#include <sys/param.h>

#include "common/base/memory.h"
#include "manager/documents/json_values.h"

static int compare(const void *a, const void *b)
{
	return memcmp(a, b, sizeof(struct caller_key));
}

static struct caller_key make_key(const struct callers *all, const char *text)
{
	return (struct caller_key){ { siphash24(all->secrets[0], text, strlen(text)),
		                          siphash24(all->secrets[1], text, strlen(text)) } };
}

static void *find(void *const *tree, struct caller_key key)
{
	void **found = tfind(&key, tree, compare);
	return found != NULL ? *found : NULL;
}

static void *find_or_insert(void **tree, struct caller_key key, size_t size)
{
	struct caller_key *item = find(tree, key);
	if (item != NULL)
		return item;
	item = memory_array(1, size);
	if (item == NULL)
		return NULL;
	*item = key;
	if (tsearch(item, tree, compare) != NULL)
		return item;
	memory_free(item);
	return NULL;
}

static void erase(void **tree, void *item)
{
	(void)tdelete(item, tree, compare);
	memory_free(item);
}

void callers_init(struct callers *all, uint32_t requests_per_s, uint32_t failures_per_s)
{
	memset(all, 0, sizeof *all);
	all->requests_per_s = requests_per_s;
	all->failures_per_s = failures_per_s;
	TAILQ_INIT(&all->by_use);
}

void callers_fini(struct callers *all)
{
	tdestroy(all->by_token, memory_free);
	tdestroy(all->accounts, memory_free);
}

struct known_caller *callers_lookup(struct callers *all, const char *token)
{
	struct known_caller *c = find(&all->by_token, make_key(all, token));
	if (c == NULL || c->is_refused)
		return NULL;
	TAILQ_REMOVE(&all->by_use, c, link);
	TAILQ_INSERT_TAIL(&all->by_use, c, link);
	return c;
}

static void forget_oldest(struct callers *all)
{
	struct known_caller *c = TAILQ_FIRST(&all->by_use);
	while (c != NULL && c->n_refs > 0)
		c = TAILQ_NEXT(c, link);
	if (c == NULL)
		return;
	if (--c->account->n_callers == 0)
		erase(&all->accounts, c->account);
	TAILQ_REMOVE(&all->by_use, c, link);
	erase(&all->by_token, c);
	all->n--;
}

static bool enrol(struct callers *all, struct known_caller *c, const char *who, uint64_t now_ms)
{
	if (all->n >= CALLERS_MAX)
		forget_oldest(all);
	c->account = find_or_insert(&all->accounts, make_key(all, who), sizeof *c->account);
	if (c->account == NULL) {
		erase(&all->by_token, c);
		return false;
	}
	c->account->n_callers++;
	token_bucket_init(&c->rate, all->requests_per_s, all->requests_per_s, mono_from_us(now_ms * 1000));
	TAILQ_INSERT_TAIL(&all->by_use, c, link);
	all->n++;
	return true;
}

// A grant can widen between the check of a token and its next use. So an identity that has one shares answers only with itself.
static struct caller_key make_sight(const struct callers *all, const json_t *session)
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
	if (c == NULL || (c->account == NULL && !enrol(all, c, json_get_text(session, "who"), asked_ms)))
		return NULL;
	if (asked_ms < c->verified_ms) // a later answer has overtaken this one
		return c;
	c->sight = make_sight(all, session);
	c->is_tenant = strcmp(json_get_text(session, "role"), "tenant") == 0;
	c->is_refused = false;
	c->verified_ms = asked_ms;
	return c;
}

bool account_has_room(const struct account *a, size_t n_total_bytes)
{
	return a->n_bytes <= (n_total_bytes > ACCOUNTS_TOTAL_BYTES ? ACCOUNT_SMALL_BYTES : ACCOUNT_BYTES);
}

struct known_caller *caller_ref(struct known_caller *c)
{
	if (c != NULL)
		c->n_refs++;
	return c;
}

void caller_unref(struct known_caller *c)
{
	if (c != NULL)
		c->n_refs--;
}

static size_t find_source(const struct callers *all, const struct ip_addr *from)
{
	return siphash24(all->secrets[0], from->bytes, ip_addr_is_v4(from) ? 16 : 8) % CALLERS_SOURCES;
}

// Unlike a token bucket this keeps a debt, so requests that were admitted together all count.
void callers_count_failure(struct callers *all, const struct ip_addr *from, uint64_t now_ms)
{
	uint64_t *forgiven_us = &all->forgiven_us[find_source(all, from)];
	*forgiven_us = MAX(*forgiven_us, now_ms * 1000) + 1000000 / all->failures_per_s;
}

uint32_t callers_penalty_s(const struct callers *all, const struct ip_addr *from, uint64_t now_ms)
{
	const uint64_t forgiven_ms = all->forgiven_us[find_source(all, from)] / 1000;
	const uint64_t debt_s = forgiven_ms > now_ms ? (forgiven_ms - now_ms) / 1000 : 0;
	return debt_s < CALLERS_FAILURE_BURST_S ? 0 : (uint32_t)(debt_s - CALLERS_FAILURE_BURST_S + 1);
}
