#include "common/dpdk/packet_vlan.h"

#include <linux/filter.h>
#include <stdcountof.h>
#include <string.h>
#include <sys/socket.h>

#include "common/base/text.h"
#include "common/packet/vlan.h"

int packet_vlan_find(struct netlink *nl, const char *name, struct packet_vlan *ret_vlan, struct error *err)
{
	struct packet_vlan v = { .id = 0 };
	const int code = netlink_get_link(nl, name, &v.link, err);
	if (code == 0) {
		if (!text_copy(v.interface, sizeof v.interface, name))
			return error_set(err, ERR_INVALID, "%s: the name is too long for an interface", name);
		*ret_vlan = v;
		return 0;
	}
	uint64_t id;
	const char *dot = strrchr(name, '.');
	if (dot == nullptr || !text_parse_u64(dot + 1, 1, VLAN_ID_MAX, &id))
		return code;
	if (!text_format(v.interface, sizeof v.interface, "%.*s", (int)(dot - name), name))
		return code;
	if (netlink_get_link(nl, v.interface, &v.link, nullptr) != 0)
		return code;
	v.id = (uint16_t)id;
	*ret_vlan = v;
	return 0;
}

int packet_vlan_select(int fd, uint16_t id)
{
	struct sock_filter program[] = {
		BPF_STMT(BPF_LD | BPF_W | BPF_ABS, (uint32_t)(SKF_AD_OFF + SKF_AD_VLAN_TAG_PRESENT)),
		BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, 0, 4, 0),
		BPF_STMT(BPF_LD | BPF_W | BPF_ABS, (uint32_t)(SKF_AD_OFF + SKF_AD_VLAN_TAG)),
		BPF_STMT(BPF_ALU | BPF_AND | BPF_K, VLAN_ID_MASK),
		BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, id, 0, 1),
		BPF_STMT(BPF_RET | BPF_K, UINT32_MAX), // all of the frame
		BPF_STMT(BPF_RET | BPF_K, 0),
	};
	const struct sock_fprog all = { .len = countof(program), .filter = program };
	return setsockopt(fd, SOL_SOCKET, SO_ATTACH_FILTER, &all, sizeof all);
}

bool packet_vlan_is_near(const char *a, const char *b)
{
	const size_t n = strcspn(a, ".");
	return n > 0 && n == strcspn(b, ".") && memcmp(a, b, n) == 0;
}
