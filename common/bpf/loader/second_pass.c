#include "common/bpf/loader/second_pass.h"

#include <string.h>

#include "common/base/list_reader.h"
#include "common/base/text.h"
#include "common/io/os/scoped.h"

enum { LINKS_BELOW_MAX = 4, SOCKET_LINE_BYTES = 256 };
enum { COLUMN_LINK = 5 }; // counted from 1; the protocol stands before it

static const char all_protocols[] = "0003"; // ETH_P_ALL

// Returns true if the link is a bridge, or a VLAN or macvlan of one.
static bool lies_on_bridge(struct netlink *nl, struct netlink_link link)
{
	for (int i = 0; i < LINKS_BELOW_MAX && !link.is_bridge; i++) {
		if (link.is_veth || link.peer_index == 0 || link.peer_netns >= 0)
			return false;
		if (netlink_get_link_at(nl, link.peer_index, &link, nullptr) != 0)
			return false;
	}
	return link.is_bridge;
}

bool second_pass_lists_capture(FILE *sockets, uint32_t uplink, bool is_promiscuous)
{
	char line[SOCKET_LINE_BYTES];
	char of_uplink[sizeof "4294967295"];
	text_format(of_uplink, sizeof of_uplink, "%u", uplink);
	while (fgets(line, sizeof line, sockets) != nullptr) {
		struct list_reader columns = { .rest = line };
		bool takes_all = false;
		while (list_next(&columns) && columns.n_items < COLUMN_LINK)
			takes_all = strcmp(columns.item, all_protocols) == 0;
		if (columns.n_items < COLUMN_LINK)
			continue;
		// libpcap turns promiscuous mode on before its socket names a protocol.
		if (is_promiscuous && strcmp(columns.item, of_uplink) == 0)
			return true;
		if (takes_all && strcmp(columns.item, "0") == 0)
			return true;
	}
	return false;
}

void second_pass_poll(const struct second_pass *p, struct filter_set *s, uint32_t uplink)
{
	if (p->has_earlier_hook) {
		filter_set_put_second_pass(s, SECOND_PASS_ALL);
		return;
	}
	SCOPED_PTR(fclose) FILE *sockets = fopen("/proc/self/net/packet", "re");
	const bool is_captured = sockets != nullptr && second_pass_lists_capture(sockets, uplink, p->is_promiscuous);
	filter_set_put_second_pass(s, is_captured ? SECOND_PASS_TUNNELS : SECOND_PASS_NONE);
}

void second_pass_read(struct second_pass *p, struct filter_set *s, struct netlink *nl, uint32_t uplink)
{
	struct netlink_link link;
	if (netlink_get_link_at(nl, uplink, &link, nullptr) != 0)
		return;
	p->is_promiscuous = link.is_promiscuous;
	p->has_earlier_hook = lies_on_bridge(nl, link) || netlink_first_filter(nl, uplink, false) < SHARED_FIRST_PRIORITY;
	second_pass_poll(p, s, uplink);
}
