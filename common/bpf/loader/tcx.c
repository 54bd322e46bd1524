#include "common/bpf/loader/tcx.h"

#include <errno.h>
#include <linux/bpf.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "common/io/os/scoped.h"
#include "common/model/shared_names.h"
#include "common/bpf/loader/inspect.h"

enum { BEFORE = 1 << 3, AFTER = 1 << 4, BY_ID = 1 << 5 }; // BPF_F_ of Linux 6.6
enum { RACES_MAX = 4 * TCX_PROGRAMS_MAX };

// Attaches or detaches directly after a program, or at the front if `after_id` is 0. Returns an errno.
static int change_attachment(int command, struct filter_place at, int program_fd, uint32_t after_id, uint64_t revision)
{
	const struct {
		uint32_t link_index, program_fd, attach_type, flags, replaced_fd, relative_id;
		uint64_t revision;
	} request = { .link_index = at.link_index,
		          .program_fd = (uint32_t)program_fd,
		          .attach_type = tcx_attach_type(at.is_egress),
		          .flags = after_id != 0 ? AFTER | BY_ID : BEFORE,
		          .relative_id = after_id,
		          .revision = revision };
	return syscall(SYS_bpf, command, &request, sizeof request) == 0 ? 0 : errno;
}

// Attaches a program at the front until the returned descriptor is closed. Returns -1 if the kernel refuses.
static int attach_briefly(struct filter_place at, int program_fd)
{
	const uint32_t request[] = { (uint32_t)program_fd, at.link_index, tcx_attach_type(at.is_egress), BEFORE };
	return (int)syscall(SYS_bpf, BPF_LINK_CREATE, request, sizeof request);
}

static uint32_t find_position(const struct tcx_list *list, uint32_t id)
{
	uint32_t i = 0;
	while (i < list->n && list->ids[i] != id)
		i++;
	return i;
}

// Detaches a program, and returns an errno. Only CAP_SYS_ADMIN could open another process's program, so the request
// names the program by its place in the list. The revision makes sure that nothing else has taken that place.
static int detach_program(struct filter_place at, uint32_t id)
{
	struct tcx_list list;
	int cause = ESTALE;
	for (int n = 0; cause == ESTALE && n < RACES_MAX; n++) {
		(void)inspect_tcx(at.link_index, at.is_egress, &list);
		const uint32_t i = find_position(&list, id);
		if (i == list.n)
			return 0;
		cause = change_attachment(BPF_PROG_DETACH, at, 0, i > 0 ? list.ids[i - 1] : 0, list.revision);
	}
	return cause;
}

// The other role's program, which must keep the order of the tc filters.
struct sibling {
	uint32_t id;
	bool runs_earlier;
};

static struct sibling find_sibling(struct filter_place at)
{
	const bool runs_earlier = at.priority != SHARED_FIRST_PRIORITY;
	at.priority = runs_earlier ? SHARED_FIRST_PRIORITY : SHARED_FIRST_PRIORITY + 1;
	return (struct sibling){ link_setup_find_filter(at), runs_earlier };
}

static bool needs_place(const struct tcx_list *list, const struct tcx_program *program, struct sibling sibling)
{
	const uint32_t position = find_position(list, program->id);
	const bool may_follow_sibling = sibling.runs_earlier || position == list->n;
	for (uint32_t i = 0; i < position; i++)
		if (list->ids[i] != program->replaced_id && !(list->ids[i] == sibling.id && may_follow_sibling))
			return true;
	return false;
}

// Attaches the program at the front, or behind a sibling that must run earlier. No program can be in the list twice, so
// the proxy stands in while the program moves. Returns an errno.
static int take_place(struct filter_place at, const struct tcx_program *program, const struct tcx_list *list,
                      struct sibling sibling)
{
	const bool is_attached = find_position(list, program->id) < list->n;
	const uint32_t after_id = sibling.runs_earlier && list->ids[0] == sibling.id ? sibling.id : 0;
	SCOPED_FD const int proxy = is_attached ? attach_briefly(at, program->proxy_fd) : -1;
	int cause = is_attached ? detach_program(at, program->id) : 0;
	if (cause == 0)
		cause = change_attachment(BPF_PROG_ATTACH, at, program->fd, after_id, 0);
	if (cause == ENOENT) // the sibling has left
		cause = change_attachment(BPF_PROG_ATTACH, at, program->fd, 0, 0);
	return cause;
}

int tcx_keep_first(struct filter_place at, const struct tcx_program *program, bool *is_changed, struct error *err)
{
	struct tcx_list list;
	(void)inspect_tcx(at.link_index, at.is_egress, &list);
	if (list.n == 0)
		return 0;
	const struct sibling sibling = find_sibling(at);
	const bool takes_place = needs_place(&list, program, sibling);
	int cause = takes_place ? take_place(at, program, &list, sibling) : 0;
	if (cause == 0 && program->replaced_id != 0 && program->replaced_id != program->id)
		cause = detach_program(at, program->replaced_id);
	if (cause != 0)
		return error_set(err, ERR_IO, "cannot run before the tcx programs of other software: %s", strerror(cause));
	*is_changed |= takes_place;
	return 0;
}

int tcx_remove(uint32_t link_index, enum shared_role role, struct error *err)
{
	for (int is_egress = 0; is_egress < 2; is_egress++) {
		const struct filter_place at = { link_index, SHARED_PRIORITY(role, is_egress), is_egress };
		struct tcx_list list;
		(void)inspect_tcx(link_index, is_egress, &list);
		for (uint32_t i = 0; i < list.n; i++) {
			if (list.ids[i] != link_setup_find_filter(at) && !inspect_is_of_role(list.ids[i], role))
				continue;
			const int cause = detach_program(at, list.ids[i]);
			if (cause != 0)
				return error_set(err, ERR_IO, "cannot detach a tcx program: %s", strerror(cause));
		}
	}
	return 0;
}
