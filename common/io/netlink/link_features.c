#include "common/io/netlink/link_features.h"

#include <linux/ethtool.h>
#include <linux/sockios.h>
#include <net/if.h>
#include <string.h>
#include <sys/ioctl.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/base/text.h"

enum { FEATURE_WORDS = 16 }; // Linux has two

static bool is_listed(const char *feature, const char *const *features)
{
	for (; *features != nullptr; features++)
		if (strcmp(feature, *features) == 0)
			return true;
	return false;
}

void link_features_disable(int fd, const char *interface, const char *const *features)
{
	const size_t names_bytes = (size_t)FEATURE_WORDS * 32 * ETH_GSTRING_LEN;
	SCOPED_MEMORY struct ethtool_gstrings *names = memory_array(1, sizeof *names + names_bytes);
	SCOPED_MEMORY struct ethtool_sfeatures *change =
		memory_array(1, sizeof *change + FEATURE_WORDS * sizeof *change->features);
	if (names == nullptr || change == nullptr)
		return;
	struct ifreq request = { .ifr_data = (void *)names };
	text_copy(request.ifr_name, sizeof request.ifr_name, interface);
	*names = (struct ethtool_gstrings){ .cmd = ETHTOOL_GSTRINGS, .string_set = ETH_SS_FEATURES };
	(void)ioctl(fd, SIOCETHTOOL, &request);
	*change = (struct ethtool_sfeatures){ .cmd = ETHTOOL_SFEATURES, .size = (names->len + 31) / 32 };
	for (size_t i = 0; i < names->len; i++)
		if (is_listed((const char *)names->data + i * ETH_GSTRING_LEN, features))
			change->features[i / 32].valid |= 1u << i % 32;
	request.ifr_data = (void *)change;
	(void)ioctl(fd, SIOCETHTOOL, &request);
}
