#include "manager/clients/kubernetes/controller/requester.h"

#include <string.h>

#include "common/io/os/log.h"
#include "common/model/value_text.h"

static void read_version(struct requester *r);

static void log_changes(const struct change_list *changes, uint64_t version)
{
	char addr[IP_ADDR_TEXT_BYTES];
	for (const struct change *c = changes->items; c < changes->items + changes->n; c++) {
		ip_addr_format(&c->key.addr, addr);
		if (c->is_delete)
			log_info("vip-deleted", "vip=%s version=%llu", addr, (unsigned long long)version);
		else
			log_info("vip-applied", "name=%s vip=%s version=%llu", c->vip->name,
			         change_is_unplaced(c) ? "from-pool" : addr, (unsigned long long)version);
	}
}

static void finish(struct requester *r, const struct error *err, uint64_t version)
{
	struct kube_context *x = r->context;
	const uint32_t n_changes = r->request->changes.n;
	x->must_refresh_dips |= err != nullptr && err->code == ERR_DENIED;
	if (err != nullptr && x->link != nullptr && kube_context_may_log(x, &r->log_debt_ms))
		log_warn("request-failed", "changes=%u code=%s text=\"%s\"", n_changes, error_code_name(err->code), err->text);
	kube_sync_on_answer(x->sync, err, version, n_changes == 0 ? &r->found : nullptr, kube_context_now(x));
	change_list_fini(&r->found);
	memory_free(r->guarded);
	memory_free(r->expects.items);
	*r = (struct requester){ .context = x, .log_debt_ms = r->log_debt_ms };
	x->wake(x);
}

// ---- lookups ----

static int on_object(struct change *object, uint64_t version, void *user)
{
	struct requester *r = user;
	return object->key.kind == OBJECT_VIP ? paged_query_keep(object, &r->found) : 0;
}

static void look_up(struct requester *r, struct query q, void (*on_end)(const struct error *err, void *user))
{
	q.kind = OBJECT_VIP;
	change_list_fini(&r->found);
	r->query =
		(struct paged_query){ .context = r->context, .query = q, .on_object = on_object, .on_end = on_end, .user = r };
	paged_query_start(&r->query);
}

static void on_looked_up(const struct error *err, void *user)
{
	struct requester *r = user;
	finish(r, err, r->query.version);
}

// ---- commands ----

static void on_commanded(struct message *reply, const struct error *err, void *user)
{
	struct requester *r = user;
	err = kube_reply_failure(reply, err, MESSAGE_COMMAND_REPLY);
	if (err == nullptr && !reply->is_unchanged)
		log_changes(&r->request->changes, reply->version);
	if (err != nullptr && err->code == ERR_CONFLICT && r->expects.n < r->n_guarded)
		read_version(r);
	else
		finish(r, err, err == nullptr ? reply->version : 0);
}

static void send_command(struct requester *r)
{
	struct message m = { .type = MESSAGE_COMMAND_REQUEST, .changes = r->request->changes };
	r->context->counters.commands++;
	m.terms.takes_over = r->request->takes_over;
	m.terms.n_reserved = r->request->n_reserved;
	m.terms.reserved = r->request->reserved;
	m.terms.expects = r->expects;
	m.terms.since_version = r->expects.n < r->n_guarded ? r->query.version : 0;
	m.terms.reads.extent = READ_LISTED;
	kube_context_ask(r->context, &m, on_commanded, r);
}

static void on_versions(struct message *reply, const struct error *err, void *user)
{
	static const struct error changed = { .code = ERR_CONFLICT, .text = "somebody else has just changed the VIP" };
	struct requester *r = user;
	err = kube_reply_failure(reply, err, MESSAGE_VERSIONS_REPLY);
	const struct vip_version *last =
		err == nullptr && reply->versions.n > 0 ? &reply->versions.items[reply->versions.n - 1] : nullptr;
	if (last == nullptr || last->version > r->query.version) {
		finish(r, err != nullptr ? err : &changed, 0);
		return;
	}
	r->expects.items[r->expects.n] =
		(struct vip_expect){ r->guarded[r->expects.n], last->is_delete ? 0 : last->version };
	if (++r->expects.n < r->n_guarded)
		read_version(r);
	else
		send_command(r);
}

static void read_version(struct requester *r)
{
	const struct message m = { .type = MESSAGE_VERSIONS_REQUEST, .versions_request.vip = r->guarded[r->expects.n] };
	kube_context_ask(r->context, &m, on_versions, r);
}

static void on_guarded_read(const struct error *err, void *user)
{
	struct requester *r = user;
	struct error taken;
	for (uint32_t i = 0; err == nullptr && i < r->found.n; i++) {
		const struct vip_config *vip = r->found.items[i].vip;
		if (strcmp(vip->owner, r->context->config.mapping.owner) == 0)
			continue;
		error_set(&taken, ERR_CONFLICT, "owner: VIP %s does not belong to this cluster", IP_ADDR_TEXT(&vip->vip));
		err = &taken;
	}
	if (err == nullptr)
		send_command(r);
	else
		finish(r, err, 0);
}

static void begin_command(struct requester *r)
{
	const struct change_list *changes = &r->request->changes;
	r->guarded = memory_array(changes->n, sizeof *r->guarded);
	r->expects.items = memory_array(changes->n, sizeof *r->expects.items);
	if (r->guarded == nullptr || r->expects.items == nullptr) {
		finish(r, &(struct error){ .code = ERR_NO_MEMORY, .text = "out of memory" }, 0);
		return;
	}
	for (const struct change *c = changes->items; c < changes->items + changes->n; c++)
		if (c->is_delete || (r->request->takes_over && !change_is_unplaced(c)))
			r->guarded[r->n_guarded++] = c->key.addr;
	if (r->n_guarded > 0)
		look_up(r, (struct query){ .by = QUERY_KEY, .n_addrs = r->n_guarded, .addrs = r->guarded }, on_guarded_read);
	else
		send_command(r);
}

void requester_step(struct requester *r)
{
	if (r->request != nullptr)
		return;
	r->request = kube_sync_next_request(r->context->sync);
	if (r->request != nullptr && r->request->changes.n > 0)
		begin_command(r);
	else if (r->request != nullptr)
		look_up(r, (struct query){ .by = QUERY_NAMED, .n_addrs = r->request->n_names, .addrs = r->request->names },
		        on_looked_up);
}
