// Sends the node's saved state to the leader of a new site, whose operator restores a backup of the lost one.
#include <fcntl.h>

#include "common/io/os/scoped.h"
#include "common/io/rpc/manager_link_parts.h"

constexpr size_t PART_BYTES = 512 * 1024;

void manager_link_offer_saved(struct manager_link *link, const char *path)
{
	text_copy(link->saved_path, sizeof link->saved_path, path);
}

// The file's checksum reveals a replacement between two parts. A node without a file sends no bytes.
void link_send_saved(struct manager_link *l, uint32_t part)
{
	SCOPED_MEMORY uint8_t *bytes = memory_array(PART_BYTES, 1);
	SCOPED_FD const int fd = l->is_up ? -1 : open(l->saved_path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
	const ssize_t n = fd >= 0 && bytes != nullptr ? pread(fd, bytes, PART_BYTES, (off_t)(part * PART_BYTES)) : 0;
	struct message m = { .type = MESSAGE_SAVED_STATE_REPLY };
	m.saved_state.part = (struct state_part){
		.part = part, .is_last = n != PART_BYTES, .n_bytes = n > 0 ? (size_t)n : 0, .bytes = bytes
	};
	(void)conn_send(l->conn, &m);
}
