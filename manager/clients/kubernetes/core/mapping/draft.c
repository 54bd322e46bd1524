#include "manager/clients/kubernetes/core/mapping/draft.h"

void kube_draft_report(const struct kube_draft *d, const char *reason, const char *text)
{
	for (uint32_t i = 0; i < d->n_members; i++)
		kube_problems_add(&d->members[i]->outcome.problems, reason, "%s", text);
}

void kube_draft_report_clash(struct kube_member *loser, const struct kube_member *winner, enum kube_option option)
{
	const struct kube_option_row row = kube_option_row(option);
	kube_problems_add(&loser->outcome.problems, "SharingConflict",
	                  "%s has no effect, because the older Service %s decides it for the shared address",
	                  option == KUBE_OPTION_ADDRESSES ? "the requested address" : row.key, winner->service->meta.name);
}

bool kube_draft_holds(const struct kube_draft *d, const struct kube_member *m)
{
	return d->present != nullptr && !m->is_guest && ip_addr_equal(&m->addrs[d->family], &d->present->vip);
}

uint64_t kube_draft_value(const struct kube_service *s, enum kube_option option, uint64_t in_force)
{
	return s->options.is_unclear[option] ? in_force : s->options.values[option];
}

const struct endpoint *kube_draft_present(const struct kube_draft *d, const struct kube_port *port)
{
	return d->present != nullptr ? vip_config_lookup_endpoint(d->present, port->protocol, port->port) : nullptr;
}

// The second part of the VIP's name is a namespace, or _ and an optional key.
bool kube_draft_home(const struct kube_draft *d, char ret_namespace[NAME_BYTES])
{
	const char *part = d->group->name + strcspn(d->group->name, "/") + 1;
	text_format(ret_namespace, NAME_BYTES, "%.*s", (int)strcspn(part, "/"), part);
	return ret_namespace[0] != '_';
}

bool kube_draft_are_neighbors(const struct kube_member *a, const struct kube_member *b)
{
	return strcmp(a->service->meta.namespace, b->service->meta.namespace) == 0;
}
