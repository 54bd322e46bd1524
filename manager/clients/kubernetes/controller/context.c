#include "manager/clients/kubernetes/controller/context.h"

#define LOG_INTERVAL_MS 10000ULL
#define LOG_BURST 10

struct mono_time kube_context_now(const struct kube_context *x)
{
	return mono_from_us(uv_now(x->loop) * 1000);
}

void kube_context_ask(struct kube_context *x, const struct message *request, manager_reply_fn on_reply, void *user)
{
	if (x->link == nullptr || !kube_lease_is_leader(x->lease)) {
		on_reply(nullptr, &(struct error){ .code = ERR_UNAVAILABLE, .text = "this replica no longer leads" }, user);
		return;
	}
	const int code = manager_link_request(x->link, request, KUBE_MANAGERS_TIMEOUT_MS, on_reply, user);
	struct error err;
	if (code == 0)
		return;
	error_set(&err, code, code == ERR_LIMIT ? "the change is too large for one message" : "out of memory");
	on_reply(nullptr, &err, user);
}

const struct error *kube_reply_failure(const struct message *reply, const struct error *err, enum message_type type)
{
	static const struct error unexpected = { .code = ERR_MALFORMED, .text = "the managers sent an unexpected reply" };
	if (reply == nullptr)
		return err;
	return reply->type == type ? nullptr : &unexpected;
}

bool kube_context_may_log(const struct kube_context *x, uint64_t *debt_ms)
{
	const uint64_t now_ms = uv_now(x->loop);
	if (*debt_ms > now_ms + (LOG_BURST - 1) * LOG_INTERVAL_MS)
		return false;
	*debt_ms = (*debt_ms > now_ms ? *debt_ms : now_ms) + LOG_INTERVAL_MS;
	return true;
}
