#include "common/dpdk/ethtool.h"

#include <errno.h>
#include <linux/ethtool.h>
#include <linux/sockios.h>
#include <net/if.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include "common/base/text.h"
#include "common/io/netlink/link_features.h"
#include "common/io/os/log.h"
#include "common/io/os/scoped.h"

// Sends an ethtool request, and returns an errno. `command` is one of the kernel's ethtool structures.
static int call_ethtool(int fd, const char *interface, void *command)
{
	struct ifreq request = { .ifr_data = command };
	text_copy(request.ifr_name, sizeof request.ifr_name, interface);
	return ioctl(fd, SIOCETHTOOL, &request) == 0 ? 0 : errno;
}

int ethtool_reduce_queues(const char *interface, uint32_t n, struct error *err)
{
	SCOPED_FD const int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	if (fd < 0)
		return error_set(err, ERR_IO, "cannot ask for the queues of %s: %s", interface, strerror(errno));
	struct ethtool_channels c = { .cmd = ETHTOOL_GCHANNELS };
	if (call_ethtool(fd, interface, &c) != 0 || c.combined_count + c.rx_count <= n)
		return 0;
	const uint32_t n_before = c.combined_count + c.rx_count;
	const bool is_combined = c.combined_count > 0; // as on most NICs; a veth has separate rx and tx queues
	c.cmd = ETHTOOL_SCHANNELS;
	if (is_combined)
		c.combined_count = n;
	c.rx_count = is_combined ? 0 : n;
	int cause = call_ethtool(fd, interface, &c);
	if (cause != 0)
		return error_set(err, ERR_CONFLICT,
		                 "%s spreads packets over %u receive queues, and this program reads %u, so it would miss "
		                 "packets. `ethtool -L %s %s %u` was refused: %s",
		                 interface, n_before, n, interface, is_combined ? "combined" : "rx", n, strerror(cause));
	log_info("port-queues", "interface=%s before=%u now=%u", interface, n_before, n);
	return 0;
}

int ethtool_explain_xdp(const char *interface, uint32_t n, const char *refusal, struct error *err)
{
	if (strstr(refusal, "MTU") != nullptr)
		return error_set(err, err->code,
		                 "%s: the link's MTU is too large for AF_XDP (%s); set \"driver\" to \"auto\" or \"af_packet\"",
		                 interface, refusal);
	if (refusal[0] != '\0')
		(void)error_prefix(err, "the kernel says \"%s\": ", refusal);
	struct ethtool_drvinfo info = { .cmd = ETHTOOL_GDRVINFO };
	SCOPED_FD const int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	if (fd < 0 || call_ethtool(fd, interface, &info) != 0)
		return err->code;
	if (strcmp(info.driver, "veth") != 0)
		return error_prefix(err,
		                    "%s: AF_XDP needs native XDP, which the driver %s may not have (\"af_packet\" works with "
		                    "any driver): ",
		                    interface, info.driver);
	return error_prefix(
		err,
		"%s is one end of a veth; the other end may have more than %u transmit queues, which the kernel "
		"refuses (`ethtool -L PEER tx %u`): ",
		interface, n, n);
}

// Turns an offload flag off. Returns false if the flag stays on.
static bool turn_off(int fd, const char *interface, uint32_t flag)
{
	struct ethtool_value flags = { .cmd = ETHTOOL_GFLAGS };
	if (call_ethtool(fd, interface, &flags) != 0 || (flags.data & flag) == 0)
		return true; // the driver does nothing of the kind
	flags = (struct ethtool_value){ .cmd = ETHTOOL_SFLAGS, .data = flags.data & ~flag };
	return call_ethtool(fd, interface, &flags) == 0;
}

void ethtool_stop_merging(const char *interface)
{
	struct ethtool_value gro = { .cmd = ETHTOOL_SGRO };
	SCOPED_FD const int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	if (fd < 0)
		return;
	int cause = call_ethtool(fd, interface, &gro);
	if (cause != 0 && cause != EOPNOTSUPP)
		log_warn("port-merges",
		         "interface=%s text=\"the kernel keeps merging TCP segments, so they must be segmented again: %s\"",
		         interface, strerror(cause));
	(void)turn_off(fd, interface, ETH_FLAG_LRO);
	link_features_disable(fd, interface, (const char *const[]){ "rx-gro-hw", nullptr });
}

bool ethtool_keep_tags(const char *interface)
{
	SCOPED_FD const int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	if (fd < 0) {
		log_warn("port-hides-vlans", "interface=%s text=\"cannot make the NIC keep VLAN tags: %s\"", interface,
		         strerror(errno));
		return false;
	}
	link_features_disable(fd, interface, (const char *const[]){ "rx-vlan-stag-hw-parse", nullptr }); // 802.1ad
	const bool keeps = turn_off(fd, interface, ETH_FLAG_RXVLAN);
	if (!keeps)
		log_warn("port-hides-vlans",
		         "interface=%s text=\"the NIC always strips VLAN tags (ethtool -K %s rxvlan off failed), so frames of "
		         "all VLANs look untagged. Remove the VLANs from this switch port, or use the driver af_packet\"",
		         interface, interface);
	return keeps;
}

void ethtool_read(const char *interface, struct ethtool_facts *ret_facts)
{
	struct ethtool_drvinfo info = { .cmd = ETHTOOL_GDRVINFO };
	struct ethtool_channels c = { .cmd = ETHTOOL_GCHANNELS };
	*ret_facts = (struct ethtool_facts){ .n_queues = 1, .n_combined_max = 1 };
	SCOPED_FD const int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	if (fd < 0)
		return;
	if (call_ethtool(fd, interface, &info) == 0) {
		text_copy(ret_facts->driver, sizeof ret_facts->driver, info.driver);
		text_copy(ret_facts->bus, sizeof ret_facts->bus, info.bus_info);
	}
	if (call_ethtool(fd, interface, &c) == 0 && c.combined_count + c.rx_count > 0) {
		ret_facts->n_queues = c.combined_count + c.rx_count;
		ret_facts->n_combined_max = c.max_combined > 0 ? c.max_combined : 1;
	}
}

uint32_t ethtool_read_speed(const char *interface)
{
	struct ethtool_cmd settings = { .cmd = ETHTOOL_GSET };
	SCOPED_FD const int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	if (fd < 0)
		return 0;
	const uint32_t speed = call_ethtool(fd, interface, &settings) == 0 ? ethtool_cmd_speed(&settings) : 0;
	return speed == (uint32_t)SPEED_UNKNOWN ? 0 : speed;
}
