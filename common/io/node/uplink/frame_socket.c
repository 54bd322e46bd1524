#include "common/io/node/uplink/frame_socket.h"

#include <linux/if_packet.h>
#include <net/if.h>
#include <string.h>
#include <sys/socket.h>

#include "common/packet/vlan.h"

enum { FRAME_BYTES_MAX = 128 };

int frame_socket_open(void)
{
	return socket(AF_PACKET, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
}

bool frame_socket_send(int fd, const char *interface, uint16_t vlan, const uint8_t *frame, uint32_t len)
{
	uint8_t tagged[VLAN_TAG_BYTES + FRAME_BYTES_MAX];
	const struct sockaddr_ll where = { .sll_family = AF_PACKET, .sll_ifindex = (int)if_nametoindex(interface) };
	if (where.sll_ifindex == 0 || len > FRAME_BYTES_MAX)
		return false;
	if (vlan != 0) {
		memcpy(tagged + VLAN_TAG_BYTES, frame, len);
		vlan_insert_tag(tagged, vlan);
		frame = tagged;
		len += VLAN_TAG_BYTES;
	}
	return sendto(fd, frame, len, 0, (const struct sockaddr *)&where, sizeof where) == (ssize_t)len;
}
