#include "common/model/traffic_finding.h"

#include "common/base/sorted.h"
#include "common/model/conditions/conditions.h"
#include "common/model/event_object.h"
#include "common/model/value_text.h"
#include "common/model/vip.h"

// The DIP stands between the two parts of the text.
static const struct {
	enum fault_type fault;
	const char *before;
	const char *after;
} causes[FINDING_CAUSES] = {
	[FINDING_OTHER] = { FAULT_CLIENTS_FAILING, "connections to ", " fail" },
	[FINDING_REFUSED] = { FAULT_CLIENTS_REFUSED, "", " refuses connections: wrong port, or the service is down" },
	[FINDING_UNANSWERED] = { FAULT_CLIENTS_UNANSWERED, "",
	                         " does not answer: it is down, or its firewall drops the packets" },
	[FINDING_NO_RETURN] = { FAULT_NO_RETURN_PATH, "the replies of ", " have no way back to the clients" },
	[FINDING_BLOCKED] = { FAULT_PORT_BLOCKED, "no security group admits connections to ", "" },
	[FINDING_FLOW_LIMIT] = { FAULT_DIP_LIMITED, "a flow limit or egress limit drops connections to ", "" },
	[FINDING_VIP_LIMIT] = { FAULT_VIP_LIMITED, "", "" },
	[FINDING_DENIED] = { FAULT_UNKNOWN, "a security group or access list denies clients of ", "" },
};

enum fault_type traffic_finding_fault(const struct traffic_finding *f)
{
	return causes[f->cause].fault;
}

const char *traffic_finding_name(const struct traffic_finding *f)
{
	if (!traffic_finding_is_fault(f))
		return note_rows[CLUSTER_NOTE_CLIENTS_DENIED].word;
	return fault_rows[traffic_finding_fault(f)].word;
}

const char *traffic_finding_format_object(const struct traffic_finding *f, char buf[NAME_BYTES])
{
	struct event_object o = { .kind = EVENT_OBJECT_ADDRESS, .addr = f->key.vip };
	if (protocol_name(f->key.protocol) != nullptr) {
		o.protocol = f->key.protocol;
		o.port = f->key.port;
	}
	return event_object_format(&o, buf);
}

const char *traffic_finding_format(const struct traffic_finding *f, char buf[TRAFFIC_FINDING_TEXT_BYTES])
{
	const unsigned long long n_failed = f->n_failed;
	const unsigned long long n = f->n_failed + f->n_served;
	char port[24] = "";
	if (f->dip_port != 0)
		text_format(port, sizeof port, " port %u", f->dip_port);
	if (f->cause == FINDING_VIP_LIMIT)
		text_format(buf, TRAFFIC_FINDING_TEXT_BYTES,
		            "its rate limit drops its clients' packets (%llu of %llu recent packets dropped)", n_failed, n);
	else
		text_format(buf, TRAFFIC_FINDING_TEXT_BYTES, "%s%s%s%s (%llu of %llu failed, at %u of %u backends)",
		            causes[f->cause].before, IP_ADDR_TEXT(&f->key.dip), port, causes[f->cause].after, n_failed, n,
		            f->n_failing_dips, f->n_dips);
	return buf;
}

const struct traffic_finding *traffic_findings_lookup(const struct traffic_findings *list, const struct ip_addr *vip)
{
	bool is_found;
	uint32_t i = sorted_find(vip, list->items, list->n, sizeof *list->items, ip_addr_compare_items, &is_found);
	for (; i < list->n && ip_addr_equal(&list->items[i].key.vip, vip); i++)
		if (traffic_finding_is_fault(&list->items[i]))
			return &list->items[i];
	return nullptr;
}
