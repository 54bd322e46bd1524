#include "manager/clients/kubernetes/api/blocking.h"

#include <signal.h>
#include <string.h>

#include "common/base/scope.h"
#include "common/base/text.h"
#include "common/io/os/program.h"

enum { PATH_BYTES = 1024 };

struct outcome {
	bool has_ended;
	json_t *body;
	struct error err;
};

int kube_blocking_init(struct kube_blocking *api, struct error *err)
{
	struct kube_access access;
	(void)signal(SIGPIPE, SIG_IGN);
	TRY(kube_access_load(nullptr, nullptr, &access, err));
	text_copy(api->namespace, sizeof api->namespace, access.namespace != nullptr ? access.namespace : "");
	program_init_loop(&api->loop);
	return kube_client_create(&api->loop, &access, &api->client, err);
}

static void on_reply(const struct kube_reply *reply, void *user)
{
	struct outcome *outcome = user;
	*outcome = (struct outcome){ .has_ended = true, .body = json_incref(reply->body), .err = reply->error };
}

int kube_blocking_request(struct kube_blocking *api, const char *method, json_t *body, json_t **ret_reply,
                          struct error *err, const char *path, ...)
{
	char text[PATH_BYTES];
	struct outcome outcome = {};
	va_list args;
	va_start(args, path);
	text_vformat(text, sizeof text, path, args);
	va_end(args);
	const struct kube_request request = { .method = strcmp(method, "GET") != 0 ? method : nullptr,
		                                  .path = text,
		                                  .body = body,
		                                  .content_type = strcmp(method, "PATCH") == 0 ? KUBE_STRATEGIC_PATCH : nullptr,
		                                  .on_reply = on_reply,
		                                  .user = &outcome };
	uv_update_time(&api->loop);
	const bool is_sent = kube_client_send(api->client, &request) != nullptr;
	json_decref(body);
	if (!is_sent)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	while (!outcome.has_ended)
		uv_run(&api->loop, UV_RUN_ONCE);
	json_auto_t *reply = outcome.body;
	if (outcome.err.code != 0)
		return error_copy(err, &outcome.err);
	if (ret_reply != nullptr)
		*ret_reply = TAKE(reply);
	return 0;
}
