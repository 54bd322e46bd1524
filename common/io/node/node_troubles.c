#include "common/io/node/node_troubles.h"

#include "common/base/memory.h"
#include "common/io/os/clock.h"
#include "common/io/os/log.h"
#include "common/model/conditions/conditions.h"

static void tell(const struct node_troubles *t)
{
	struct message m = { .type = MESSAGE_STATUS_REPLY };
	if (*t->link == nullptr)
		return;
	manager_link_describe(*t->link, &m.status);
	m.status.n_troubles = t->list.n;
	m.status.troubles = (struct trouble *)t->list.items; // only read
	(void)manager_link_send(*t->link, &m); // without a leader, the troubles are reported once there is one
}

void node_trouble_begin(struct node_troubles *t, enum trouble_type type, const char *object, const char *cause_format,
                        ...)
{
	va_list args;
	va_start(args, cause_format);
	bool is_changed = trouble_vbegin(&t->list, clock_ms(CLOCK_REALTIME), type, object, cause_format, args);
	va_end(args);
	if (!is_changed)
		return;
	log_warn("trouble", "what=%s object=\"%s\" text=\"%s\"", fault_rows[type].word, object,
	         trouble_lookup(t->list.items, t->list.n, type, object)->cause);
	tell(t);
}

void node_trouble_end(struct node_troubles *t, enum trouble_type type, const char *object)
{
	if (!trouble_end(&t->list, type, object))
		return;
	log_info("trouble-over", "what=%s object=\"%s\"", fault_rows[type].word, object);
	tell(t);
}

void node_troubles_end_others(struct node_troubles *t, enum trouble_type type, char objects[][NAME_BYTES], uint32_t n)
{
	for (uint32_t i = t->list.n; i-- > 0;) {
		const struct trouble trouble = t->list.items[i];
		bool is_over = trouble_is(&trouble, type);
		for (uint32_t k = 0; is_over && k < n; k++)
			is_over = strcmp(trouble.object, objects[k]) != 0;
		if (is_over)
			node_trouble_end(t, type, trouble.object);
	}
}

void node_trouble_check_certificate(struct node_troubles *t)
{
	const char *problem = manager_link_certificate_problem(*t->link);
	if (problem != nullptr)
		node_trouble_begin(t, TROUBLE_CERTIFICATE_UNUSABLE, "certificate", "%s", problem);
	else
		node_trouble_end(t, TROUBLE_CERTIFICATE_UNUSABLE, "certificate");
}

void node_troubles_fill(const struct node_troubles *t, struct node_status *status)
{
	status->troubles = memory_copy(t->list.items, t->list.n * sizeof *t->list.items);
	status->n_troubles = status->troubles != nullptr ? t->list.n : 0;
}

void node_troubles_on_link_up(const struct node_troubles *t)
{
	if (t->list.n > 0)
		tell(t);
}
