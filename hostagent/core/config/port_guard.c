#include "hostagent/core/config/port_guard.h"

#include <stdcountof.h>
#include <string.h>

#include "common/base/text.h"
#include "common/model/shared_names.h"
#include "common/model/value_text.h"

static bool is_same(const char *a, const char *b)
{
	return a[0] != '\0' && strcmp(a, b) == 0;
}

static bool is_uplink(const struct host_interfaces *host, const char *name)
{
	return is_same(name, host->uplink) || (host->second_link != nullptr && is_same(name, host->second_link));
}

static bool is_of_sharing(const char *name)
{
	static const char *const names[] = { SHARED_MUX_PORT, SHARED_MUX_PORT SHARED_PEER_SUFFIX, SHARED_AGENT_PORT,
		                                 SHARED_AGENT_PORT SHARED_PEER_SUFFIX, SHARED_MACHINE_PORT SHARED_PEER_SUFFIX };
	for (size_t i = 0; i < countof(names); i++)
		if (is_same(name, names[i]))
			return true;
	return false;
}

const char *port_guard_judge(const struct host_interfaces *host, const struct port_facts *f, char *buf)
{
	if (is_uplink(host, f->interface) && strcmp(f->name, f->interface) != 0)
		text_format(buf, CAUSE_BYTES, "%s is the host's uplink: add %s with `ip link`", f->interface, f->name);
	else if (is_uplink(host, f->interface))
		text_format(buf, CAUSE_BYTES, "%s is the host's own uplink", f->interface);
	else if (is_same(f->interface, host->tap))
		text_format(buf, CAUSE_BYTES, "%s is the host's own tap", f->interface);
	else if (is_of_sharing(f->interface))
		text_format(buf, CAUSE_BYTES, "%s is part of a shared uplink", f->interface);
	else if (f->is_loopback)
		text_format(buf, CAUSE_BYTES, "%s is the host's loopback", f->interface);
	else if (is_uplink(host, f->master))
		text_format(buf, CAUSE_BYTES, "%s belongs to %s, the host's own uplink", f->interface, f->master);
	else if (f->is_bridge)
		text_format(buf, CAUSE_BYTES, "%s is a bridge: attach the VM's own interface", f->interface);
	else if (!ip_addr_is_unspecified(&f->addr))
		text_format(buf, CAUSE_BYTES, "%s has an address of the host, %s", f->interface, IP_ADDR_TEXT(&f->addr));
	else
		return nullptr;
	return buf;
}
