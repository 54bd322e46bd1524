#include "common/dpdk/card/card_drivers.h"

#include <fcntl.h>
#include <glob.h>
#include <jansson.h>
#include <rte_config.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/text.h"
#include "common/io/os/scoped.h"

#define INFO "PMD_INFO_STRING= "
#define FIRMWARE "/lib/firmware/"
#define ANY_ID 0xffff
#define UIO "uio_pci_generic"

enum { PATH_BYTES = 512 };

struct file {
	const char *bytes;
	size_t n;
};

// Returns the string that begins at the next `prefix`, or NULL if there is none. Strings in these files end with a zero
// byte.
static const char *next_string(const struct file *f, const char *from, const char *prefix)
{
	const size_t n_rest = f->n - (size_t)(from - f->bytes);
	const char *at = memmem(from, n_rest, prefix, strlen(prefix));
	return at != nullptr && memchr(at, 0, f->n - (size_t)(at - f->bytes)) != nullptr ? at : nullptr;
}

static bool id_is(const json_t *ids, size_t which, uint16_t id)
{
	const json_int_t value = json_integer_value(json_array_get(ids, which));
	return value == id || value == ANY_ID;
}

// Returns the kernel module that the NIC must be bound to, or "" if it needs none. In a list like "* igb_uio |
// vfio-pci", one of the modules takes the NIC from the kernel. In "* ib_uverbs & mlx5_core", all of them drive it,
// beside DPDK.
static const char *module_of(const char *modules)
{
	if (strstr(modules, "vfio") != nullptr)
		return "vfio-pci";
	if (strstr(modules, UIO) != nullptr)
		return UIO;
	return strstr(modules, "igb_uio") != nullptr ? "igb_uio" : "";
}

// Returns true if the DPDK driver that this JSON text describes supports the NIC, and then notes the driver in *pci.
static bool match_driver(const char *text, struct card_pci *pci)
{
	json_auto_t *info = json_loads(text, 0, nullptr);
	const json_t *ids = json_object_get(info, "pci_ids");
	const char *name = json_string_value(json_object_get(info, "name"));
	const char *modules = json_string_value(json_object_get(info, "kmod"));
	bool is_known = false;
	for (size_t i = 0; i < json_array_size(ids) && !is_known; i++) {
		const json_t *id = json_array_get(ids, i);
		is_known = json_integer_value(json_array_get(id, 0)) == pci->vendor && id_is(id, 1, pci->device);
	}
	if (!is_known || name == nullptr)
		return false;
	text_copy(pci->dpdk_driver, sizeof pci->dpdk_driver, name);
	text_copy(pci->module, sizeof pci->module, modules != nullptr ? module_of(modules) : "vfio-pci");
	pci->takes_uio = modules != nullptr && strstr(modules, UIO) != nullptr;
	return true;
}

// Notes a missing firmware file in *pci. A driver may name several files, for NICs of several kinds, and any of them is
// enough.
static void find_firmware(const char *root, const struct file *f, struct card_pci *pci)
{
	char path[PATH_BYTES];
	pci->firmware[0] = '\0';
	for (const char *at = f->bytes; (at = next_string(f, at, FIRMWARE)) != nullptr; at += strlen(at)) {
		if (text_format(path, sizeof path, "%s%s", root, at) && access(path, F_OK) == 0) {
			pci->firmware[0] = '\0';
			return;
		}
		text_copy(pci->firmware, sizeof pci->firmware, at);
	}
}

static bool search_driver_infos(const char *root, const struct file *f, struct card_pci *pci)
{
	for (const char *at = f->bytes; (at = next_string(f, at, INFO)) != nullptr; at += strlen(at)) {
		if (!match_driver(at + strlen(INFO), pci))
			continue;
		find_firmware(root, f, pci);
		return true;
	}
	return false;
}

static bool search_file(const char *root, const char *path, struct card_pci *pci)
{
	struct stat status;
	SCOPED_FD const int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW); // links are other names of the same files
	if (fd < 0 || fstat(fd, &status) != 0 || status.st_size <= 0)
		return false;
	const size_t n = (size_t)status.st_size;
	void *map = mmap(nullptr, n, PROT_READ, MAP_PRIVATE, fd, 0);
	if (map == MAP_FAILED)
		return false;
	const bool is_found = search_driver_infos(root, &(struct file){ map, n }, pci);
	munmap(map, n);
	return is_found;
}

void card_drivers_find(const char *root, struct card_pci *pci)
{
	char pattern[PATH_BYTES];
	glob_t files;
	if (!text_format(pattern, sizeof pattern, "%s%s/librte_net_*.so*", root, RTE_EAL_PMD_PATH) ||
	    glob(pattern, 0, nullptr, &files) != 0)
		return;
	for (size_t i = 0; i < files.gl_pathc && !search_file(root, files.gl_pathv[i], pci); i++)
		;
	globfree(&files);
}

bool card_drivers_has(const char *root, const char *name)
{
	char pattern[PATH_BYTES];
	glob_t files;
	if (!text_format(pattern, sizeof pattern, "%s%s/librte_%s.so*", root, RTE_EAL_PMD_PATH, name) ||
	    glob(pattern, 0, nullptr, &files) != 0)
		return false;
	globfree(&files);
	return true;
}
