#include "manager/clients/rpc/access_client.h"

#include <string.h>

#include "common/base/scope.h"
#include "common/tls/token_text.h"

void access_reply_fini(struct access_reply *reply)
{
	message_fini(&(struct message){ .type = MESSAGE_ACCESS_REPLY, .access_reply = *reply });
	*reply = (struct access_reply){};
}

static int send_access_request(struct client *c, const struct access_request *r, struct message *ret_answer,
                               struct error *err)
{
	return client_request(c, &(struct message){ .type = MESSAGE_ACCESS_REQUEST, .access_request = *r },
	                      access_request_writes(r) ? MESSAGE_COMMAND_REPLY : MESSAGE_ACCESS_REPLY, ret_answer, err);
}

int access_client_ask(struct client *c, const struct access_request *r, struct access_reply *ret_reply,
                      struct error *err)
{
	struct message answer;
	TRY(send_access_request(c, r, &answer, err));
	*ret_reply = answer.access_reply;
	return 0;
}

int access_client_change(struct client *c, const struct access_request *r, uint64_t *ret_version, struct error *err)
{
	struct message answer;
	TRY(send_access_request(c, r, &answer, err));
	*ret_version = r->is_dry_run ? answer.state_version : answer.version;
	message_fini(&answer);
	return 0;
}

static int ask_for_one(struct client *c, const struct access_request *r, struct access_reply *ret_reply,
                       struct error *err)
{
	TRY(access_client_ask(c, r, ret_reply, err));
	if (ret_reply->n_tokens == 1 && (r->id[0] == '\0' || strcmp(ret_reply->tokens->id, r->id) == 0))
		return 0;
	access_reply_fini(ret_reply);
	error_set(err, ERR_NOT_FOUND, "there is no access token %s", r->id);
	return ERR_NOT_FOUND;
}

int access_client_get(struct client *c, const char *id, struct access_reply *ret_reply, struct error *err)
{
	struct access_request r = { .step = id != nullptr ? ACCESS_LIST : ACCESS_SHOW, .limit = 1 };
	text_copy(r.id, sizeof r.id, id != nullptr ? id : "");
	return ask_for_one(c, &r, ret_reply, err);
}

// Fetches a token that was just created. The read barrier of this request also tells the followers that the token is
// committed, before the token's holder asks them.
static int get_new(struct client *c, const char *secret, struct access_reply *ret_reply, struct error *err)
{
	char id[ACCESS_ID_BYTES];
	const int code = access_client_get(c, access_secret_id(secret, id), ret_reply, err);
	if (code == ERR_NOT_FOUND)
		error_set(err, ERR_NOT_FOUND, "the new token %s has expired or been revoked already", id);
	return code;
}

int access_client_create(struct client *c, struct access_request *r, struct access_reply *ret_reply, struct error *err)
{
	uint64_t version;
	TRY(access_secret_draw(r->secret, err));
	if (r->is_dry_run)
		return ask_for_one(c, r, ret_reply, err);
	TRY(access_client_change(c, r, &version, err));
	return get_new(c, r->secret, ret_reply, err);
}

int access_client_rotate(struct client *c, struct access_request *r, struct access_reply *ret_reply, struct error *err)
{
	const struct bearer caller = client_config_of(c)->bearer;
	uint64_t version;
	TRY(access_secret_draw(r->secret, err));
	memcpy(r->secret + strlen(ACCESS_SECRET_PREFIX), r->id, ACCESS_ID_BYTES - 1);
	if (r->is_dry_run)
		return ask_for_one(c, r, ret_reply, err);
	TRY(access_client_change(c, r, &version, err));
	if (caller.secret[0] != '\0') // the caller's own secret may have ended just now
		TRY(client_act_for(c, r->secret, &caller.client, err));
	return access_client_get(c, r->id, ret_reply, err);
}

int access_client_sign_in(struct client *c, const char *token, char ret_secret[ACCESS_SECRET_BYTES],
                          struct access_reply *ret_reply, struct error *err)
{
	const struct ip_addr from = client_config_of(c)->bearer.client;
	struct access_request r = { .step = ACCESS_SIGN_IN };
	uint64_t version;
	int code = client_act_for(c, token, &from, err);
	if (code == 0)
		code = access_secret_draw(r.secret, err);
	if (code == 0)
		code = access_client_change(c, &r, &version, err);
	if (code == 0)
		code = client_act_for(c, r.secret, &from, err);
	memcpy(ret_secret, r.secret, sizeof r.secret);
	return code != 0 ? code : get_new(c, r.secret, ret_reply, err);
}
