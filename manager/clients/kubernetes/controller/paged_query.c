#include "manager/clients/kubernetes/controller/paged_query.h"

#include "common/model/schema.h"
#include "manager/clients/rpc/client.h"

// The controller changes nothing before it has read the state, so this keeps it from a site that is too old.
static void refuse_old_site(const struct paged_query *q)
{
	struct error refusal = {};
	(void)client_refuse_old_site(&refusal, q->schema);
	q->on_end(&refusal, q->user);
}

static void on_part(struct message *reply, const struct error *err, void *user)
{
	struct paged_query *q = user;
	err = kube_reply_failure(reply, err, MESSAGE_UPDATE);
	if (err != nullptr) {
		q->on_end(err, q->user);
		return;
	}
	struct update *u = &reply->update;
	q->schema = reply->schema;
	if (q->version == 0)
		q->version = u->to_version;
	for (uint32_t i = 0; i < u->changes.n && !q->is_short; i++)
		q->is_short = !u->changes.items[i].is_delete && q->on_object(&u->changes.items[i], u->to_version, q->user) != 0;
	if (u->more)
		return;
	q->query.from = u->page.next;
	if (q->is_short)
		q->on_end(&(struct error){ .code = ERR_NO_MEMORY, .text = "out of memory" }, q->user);
	else if (q->schema < SCHEMA_OLDEST)
		refuse_old_site(q);
	else if (u->page.has_next)
		paged_query_start(q);
	else
		q->on_end(nullptr, q->user);
}

void paged_query_start(struct paged_query *q)
{
	const struct message m = { .type = MESSAGE_STATE_REQUEST, .state_request.query = q->query };
	kube_context_ask(q->context, &m, on_part, q);
}

int paged_query_keep(struct change *object, struct change_list *list)
{
	struct change moved = *object;
	*object = (struct change){ .key = moved.key, .is_delete = true };
	return change_list_append(list, &moved);
}
