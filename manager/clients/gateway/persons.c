#include "manager/clients/gateway/persons.h"

#include "common/base/scope.h"
#include "common/io/os/clock.h"
#include "common/model/value_text.h"
#include "common/tls/token_text.h"
#include "manager/clients/rpc/access_client.h"

// ---- on the loop's thread ----

static bool read_claim(struct exchange *x, const struct sender *sender, struct problem *p)
{
	const struct sign_on_config *config = &x->gateway->config->sign_on;
	char user[HTTP_HEAD_MAX_BYTES];
	char groups[HTTP_HEAD_MAX_BYTES];
	x->sign_on.config = config;
	return sender_check_browser(sender, p) &&
	       sign_on_read_claim(&x->sign_on, http_request_list(x->request, config->user_header, user),
	                          http_request_join(x->request, config->groups_header, config->groups_separator, groups),
	                          clock_ms(CLOCK_REALTIME) / 1000, p) &&
	       text_copy(x->token, sizeof x->token, x->sign_on.secret);
}

bool persons_identify(struct exchange *x, const struct sender *sender, struct problem *p)
{
	struct gateway *g = x->gateway;
	if (g->config->sign_on.n_rules == 0 || sender_has_own_token(sender) ||
	    !sign_on_find_proxy_secret(http_request_field(x->request, SIGN_ON_TOKEN_HEADER), sender->authorization,
	                               x->sign_on.proxy_secret))
		return sender_read_token(sender, x->token, p);
	if (proxies_contain(&g->config->trusted_proxies, &x->request->peer)) {
		const bool is_read = read_claim(x, sender, p);
		g->counters.sign_on_requests++;
		g->counters.sign_on_refusals += !is_read;
		return is_read;
	}
	if (sender_read_token(sender, x->token, p))
		return true;
	g->counters.sign_on_refusals++;
	problem_set(p, 401, "sign_on: %s is not among this gateway's trusted_proxies", IP_ADDR_TEXT(&x->request->peer));
	text_copy(p->err.field, sizeof p->err.field, "sign_on");
	return false;
}

// ---- on a worker's thread ----

static int check_proxy(struct api_call *api, const struct identity *wanted)
{
	struct access_reply reply;
	TRY(access_client_get(api->client, nullptr, &reply, &api->err));
	const struct identity who = reply.tokens->who;
	access_reply_fini(&reply);
	if (identity_equal(&who, wanted))
		return 0;
	return error_set(&api->err, ERR_DENIED, "the proxy's token is that of %s, but must be that of operator/%s",
	                 IDENTITY_TEXT(&who), wanted->name);
}

static int find_token(struct api_call *api, const char *secret)
{
	char id[ACCESS_ID_BYTES];
	struct access_reply reply;
	TRY(access_client_get(api->client, access_secret_id(secret, id), &reply, &api->err));
	access_reply_fini(&reply);
	return 0;
}

static int create_token(struct api_call *api, const struct sign_on_claim *claim)
{
	const struct sign_on_rule *rule = claim->rule;
	struct access_request r = { .step = rule->is_read_only ? ACCESS_CREATE_READ_ONLY : ACCESS_CREATE,
		                        .role = rule->role,
		                        .ttl_s = 2 * SIGN_ON_PERIOD_S };
	uint64_t version;
	memcpy(r.secret, claim->secret, sizeof r.secret);
	memcpy(r.name, claim->name, sizeof r.name);
	memcpy(r.tenant, rule->tenant, sizeof r.tenant);
	memcpy(r.person, claim->person, sizeof r.person);
	// A concurrent request may have been faster. Reading the token also tells the followers that it is committed.
	struct error failure = {};
	const int code = access_client_change(api->client, &r, &version, &failure);
	if (find_token(api, claim->secret) == 0)
		return 0;
	return code != 0 ? error_copy(&api->err, &failure) : api->err.code;
}

static int find_or_create_token(struct api_call *proxy, const struct sign_on_claim *claim, const struct ip_addr *client)
{
	TRY(client_act_for(proxy->client, claim->proxy_secret, client, &proxy->err));
	TRY(check_proxy(proxy, &claim->config->proxy));
	const int code = find_token(proxy, claim->secret);
	return code == ERR_NOT_FOUND ? create_token(proxy, claim) : code;
}

bool persons_provide_token(struct api_call *api, const struct sign_on_claim *claim, const struct ip_addr *client,
                           struct problem *p)
{
	struct api_call proxy = { .client = api->client, .managers = api->managers };
	const int code = find_or_create_token(&proxy, claim, client);
	api_call_clear(&proxy);
	if (code == 0)
		return true;
	problem_from_call(p, &proxy);
	if (p->status == 401)
		return problem_set_field(p, 401, "sign_on", "the proxy's token is unknown, revoked or expired");
	return p->status < 429 && problem_set_field(p, 403, "sign_on", proxy.err.text);
}
