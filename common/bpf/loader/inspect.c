#include "common/bpf/loader/inspect.h"

#include <errno.h>
#include <linux/bpf.h>
#include <linux/ethtool.h>
#include <linux/sockios.h>
#include <net/if.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "common/base/list_reader.h"
#include "common/base/text.h"
#include "common/bpf/lib/maps.h"
#include "common/io/os/scoped.h"

enum { MAPS_MAX = 64, FEATURE_WORDS = 8, SENT_PKTS_COLUMN = 9, RECEIVED_PKTS_COLUMN = 1 };

bool inspect_tcx(uint32_t link_index, bool is_egress, struct tcx_list *ret_list)
{
	struct {
		uint32_t link_index, attach_type, flags[2];
		uint64_t ids;
		uint32_t n, padding;
		uint64_t other_lists[3], revision;
	} query = { link_index, tcx_attach_type(is_egress), .ids = (uintptr_t)ret_list->ids, .n = TCX_PROGRAMS_MAX };
	memset(ret_list, 0, sizeof *ret_list);
	if (syscall(SYS_bpf, BPF_PROG_QUERY, &query, sizeof query) != 0)
		return errno != EPERM;
	ret_list->n = query.n;
	ret_list->revision = query.revision;
	return true;
}

// ---- Programs and maps ----

static bool read_info(int fd, void *info, uint32_t n_bytes)
{
	union bpf_attr attr;
	memset(&attr, 0, sizeof attr);
	attr.info.bpf_fd = (uint32_t)fd;
	attr.info.info_len = n_bytes;
	attr.info.info = (uintptr_t)info;
	return fd >= 0 && syscall(SYS_bpf, BPF_OBJ_GET_INFO_BY_FD, &attr, sizeof attr) == 0;
}

static void read_program(uint32_t id, struct bpf_prog_info *ret_info, uint32_t ret_maps[MAPS_MAX])
{
	SCOPED_FD const int fd = (int)syscall(SYS_bpf, BPF_PROG_GET_FD_BY_ID, &id, sizeof id);
	memset(ret_info, 0, sizeof *ret_info);
	memset(ret_maps, 0, MAPS_MAX * sizeof *ret_maps);
	ret_info->nr_map_ids = MAPS_MAX;
	ret_info->map_ids = (uintptr_t)ret_maps;
	(void)read_info(fd, ret_info, sizeof *ret_info);
}

void inspect_program_name(uint32_t id, char ret_name[PROGRAM_NAME_BYTES])
{
	struct bpf_prog_info info;
	uint32_t maps[MAPS_MAX];
	read_program(id, &info, maps);
	memcpy(ret_name, info.name, PROGRAM_NAME_BYTES);
}

// Returns true for the filters that are attached to the machine's interfaces. The kernel cuts a name to 15 characters.
static bool is_attached_filter(const char *name)
{
	if (strcmp(name, "ananta_ingress") == 0 || strcmp(name, "ananta_egress") == 0)
		return true;
	return strcmp(name, "ananta_other_in") == 0 || strcmp(name, "ananta_other_ou") == 0;
}

int inspect_open_map(uint32_t program_id, const char *name)
{
	struct bpf_prog_info program;
	uint32_t maps[MAPS_MAX];
	read_program(program_id, &program, maps);
	if (!is_attached_filter(program.name) && strcmp(program.name, XDP_HOOK_NAME) != 0)
		return -1;
	for (uint32_t i = 0; i < MAPS_MAX && maps[i] != 0; i++) {
		struct bpf_map_info map;
		SCOPED_FD int fd = (int)syscall(SYS_bpf, BPF_MAP_GET_FD_BY_ID, &maps[i], sizeof *maps);
		memset(&map, 0, sizeof map);
		if (read_info(fd, &map, sizeof map) && strncmp(map.name, name, sizeof map.name - 1) == 0)
			return fd_take(&fd);
	}
	return -1;
}

static bool read_element(int map_fd, uint32_t key, void *ret_value)
{
	union bpf_attr attr;
	memset(&attr, 0, sizeof attr);
	attr.map_fd = (uint32_t)map_fd;
	attr.key = (uintptr_t)&key;
	attr.value = (uintptr_t)ret_value;
	return syscall(SYS_bpf, BPF_MAP_LOOKUP_ELEM, &attr, sizeof attr) == 0;
}

bool inspect_is_of_role(uint32_t program_id, enum shared_role role)
{
	struct bpf_map_info map;
	uint32_t settings[256] = {};
	SCOPED_FD const int fd = inspect_open_map(program_id, ".rodata.settings");
	memset(&map, 0, sizeof map);
	if (!read_info(fd, &map, sizeof map) || map.value_size > sizeof settings)
		return false;
	static_assert(offsetof(struct shared_settings, role) == 0, "other releases read it there");
	return read_element(fd, 0, settings) && settings[0] == role;
}

bool inspect_is_xdp_hook(uint32_t program_id, const char *mux_alias)
{
	char id[sizeof "4294967295"];
	char name[PROGRAM_NAME_BYTES];
	if (program_id == 0)
		return false;
	text_format(id, sizeof id, "%u", program_id);
	for (struct list_reader l = { .rest = mux_alias }; list_next(&l);)
		if (strcmp(l.item, id) == 0)
			return true;
	inspect_program_name(program_id, name);
	return strcmp(name, XDP_HOOK_NAME) == 0;
}

// ---- The interface ----

// Reads an interface's counter from /proc. That file needs no lock of the kernel, and always shows the caller's network
// namespace.
static uint64_t read_link_column(const char *interface, int column)
{
	char line[512];
	uint64_t value = 0;
	SCOPED_PTR(fclose) FILE *file = fopen("/proc/thread-self/net/dev", "re");
	if (file == nullptr)
		return 0;
	while (fgets(line, sizeof line, file) != nullptr) {
		char *at = strchr(line, ':');
		if (at == nullptr)
			continue;
		*at++ = '\0';
		for (int i = 0; i <= column && strcmp(line + strspn(line, " "), interface) == 0; i++)
			value = strtoull(at, &at, 10);
	}
	return value;
}

struct activity inspect_activity(int map_fd, const char *interface, bool is_egress)
{
	struct activity a = {};
	a.link_pkts = read_link_column(interface, is_egress ? SENT_PKTS_COLUMN : RECEIVED_PKTS_COLUMN);
	(void)read_element(map_fd, is_egress, &a.filter_tick);
	return a;
}

// ---- Offloads ----

static bool query_ethtool(const char *interface, void *query)
{
	struct ifreq request = { .ifr_data = query };
	SCOPED_FD const int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	if (fd < 0)
		return false;
	text_copy(request.ifr_name, sizeof request.ifr_name, interface);
	return ioctl(fd, SIOCETHTOOL, &request) == 0;
}

bool inspect_has_lro(const char *interface)
{
	struct ethtool_value flags = { .cmd = ETHTOOL_GFLAGS };
	return query_ethtool(interface, &flags) && (flags.data & ETH_FLAG_LRO) != 0;
}

struct offload {
	bool is_lacking;
	bool is_on;
};

static struct offload read_offload(const char *interface, const char *name)
{
	union {
		struct ethtool_gstrings list;
		char room[sizeof(struct ethtool_gstrings) + (size_t)FEATURE_WORDS * 32 * ETH_GSTRING_LEN];
	} names = { .list = { .cmd = ETHTOOL_GSTRINGS, .string_set = ETH_SS_FEATURES } };
	union {
		struct ethtool_gfeatures list;
		char room[sizeof(struct ethtool_gfeatures) + FEATURE_WORDS * sizeof(struct ethtool_get_features_block)];
	} states = { .list = { .cmd = ETHTOOL_GFEATURES, .size = FEATURE_WORDS } };
	if (!query_ethtool(interface, &names) || !query_ethtool(interface, &states))
		return (struct offload){};
	for (size_t i = 0; i < names.list.len; i++) {
		const struct ethtool_get_features_block *block = &states.list.features[i / 32];
		const uint32_t bit = 1u << i % 32;
		if (strcmp((const char *)names.list.data + i * ETH_GSTRING_LEN, name) == 0)
			return (struct offload){ .is_lacking = (block->available & bit) == 0, .is_on = (block->active & bit) != 0 };
	}
	return (struct offload){ .is_lacking = true };
}

bool inspect_lacks_offload(const char *interface, const char *name)
{
	return read_offload(interface, name).is_lacking;
}

bool inspect_uses_offload(const char *interface, const char *name)
{
	return read_offload(interface, name).is_on;
}
