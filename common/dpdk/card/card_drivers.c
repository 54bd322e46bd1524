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

#define INFO "PMD_INFO_STRING= "
#define FIRMWARE "/lib/firmware/"
#define ANY_ID 0xffff
#define UIO "uio_pci_generic"

enum { PATH_BYTES = 512 };

struct file {
	const char *bytes;
	size_t n;
};

// The string that begins at the next `prefix`; NULL: there is none. Strings in these files end with a 0.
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

// "* igb_uio | vfio-pci": one of them takes the card from the kernel. "* ib_uverbs & mlx5_core": all of them drive it, beside DPDK.
static const char *module_of(const char *modules)
{
	if (strstr(modules, "vfio") != nullptr)
		return "vfio-pci";
	if (strstr(modules, UIO) != nullptr)
		return UIO;
	return strstr(modules, "igb_uio") != nullptr ? "igb_uio" : "";
}

static bool knows(const char *text, struct card_pci *pci)
{
	json_t *info = json_loads(text, 0, nullptr);
	const json_t *ids = json_object_get(info, "pci_ids");
	const char *name = json_string_value(json_object_get(info, "name"));
	const char *modules = json_string_value(json_object_get(info, "kmod"));
	bool is_known = false;
	for (size_t i = 0; i < json_array_size(ids) && !is_known; i++) {
		const json_t *id = json_array_get(ids, i);
		is_known = json_integer_value(json_array_get(id, 0)) == pci->vendor && id_is(id, 1, pci->device);
	}
	if (is_known && name != nullptr) {
		text_copy(pci->dpdk_driver, sizeof pci->dpdk_driver, name);
		text_copy(pci->module, sizeof pci->module, modules != nullptr ? module_of(modules) : "vfio-pci");
		pci->takes_uio = modules != nullptr && strstr(modules, UIO) != nullptr;
	}
	json_decref(info);
	return is_known && name != nullptr;
}

// A driver may name several, for cards of several kinds: one of them is enough.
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

static bool search(const char *root, const struct file *f, struct card_pci *pci)
{
	for (const char *at = f->bytes; (at = next_string(f, at, INFO)) != nullptr; at += strlen(at)) {
		if (!knows(at + strlen(INFO), pci))
			continue;
		find_firmware(root, f, pci);
		return true;
	}
	return false;
}

static bool search_file(const char *root, const char *path, struct card_pci *pci)
{
	struct stat status;
	bool is_found = false;
	int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW); // links are other names of the same files
	if (fd < 0)
		return false;
	if (fstat(fd, &status) == 0 && status.st_size > 0) {
		struct file f = { .n = (size_t)status.st_size };
		void *map = mmap(nullptr, f.n, PROT_READ, MAP_PRIVATE, fd, 0);
		f.bytes = map;
		is_found = map != MAP_FAILED && search(root, &f, pci);
		if (map != MAP_FAILED)
			munmap(map, f.n);
	}
	close(fd);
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
