#include "manager/clients/kubernetes/api/process_name.h"

#include <inttypes.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "common/base/hash.h"
#include "common/base/memory.h"
#include "common/base/text.h"
#include "common/io/os/input_file.h"

enum { SLOTS_MAX = 64, BOOT_ID_BYTES_MAX = 64 };

static bool reserve_suffix(int fd, uint64_t seed, uint64_t *ret_suffix)
{
	struct stat network;
	char *boot_id;
	size_t n;
	if (fd < 0 || stat("/proc/self/ns/net", &network) != 0 ||
	    input_file_read("/proc/sys/kernel/random/boot_id", BOOT_ID_BYTES_MAX, &boot_id, &n, nullptr) != 0)
		return false;
	const uint64_t place = hash_bytes(boot_id, n, seed ^ network.st_ino);
	memory_free(boot_id);
	for (uint64_t slot = 0; n > 0 && slot < SLOTS_MAX; slot++) {
		struct sockaddr_un addr = { .sun_family = AF_UNIX };
		text_format(addr.sun_path + 1, sizeof addr.sun_path - 1, "ananta-kubernetes/%016" PRIx64, place + slot);
		if (bind(fd, (const struct sockaddr *)&addr, sizeof addr) == 0) {
			*ret_suffix = place + slot;
			return true;
		}
	}
	return false;
}

void kube_process_name_init(struct kube_process_name *name, const char *prefix, const char *scope)
{
	char host[HOST_NAME_MAX + 1] = "";
	uint64_t suffix;
	if (prefix == nullptr || prefix[0] == '\0') {
		(void)gethostname(host, sizeof host - 1);
		prefix = host;
	}
	name->fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
	if (!reserve_suffix(name->fd, hash_bytes(prefix, strlen(prefix), hash_bytes(scope, strlen(scope), 0)), &suffix))
		arc4random_buf(&suffix, sizeof suffix);
	text_format(name->text, sizeof name->text, "%.200s_%016" PRIx64, prefix, suffix);
}

void kube_process_name_fini(struct kube_process_name *name)
{
	if (name->fd >= 0)
		close(name->fd);
}
