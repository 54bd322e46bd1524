// The node's directories, of which somebody may have deleted any part.
#include <ftw.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/io/os/pod.h"
#include "common/io/os/scoped.h"
#include "manager/clients/kubernetes/site/round.h"

#define DATA_DIR "/var/lib/ananta"
// An agent of the machine itself would use the same directory, so ours gets a mark.
#define FLOWS_DIR "/run/ananta/agent"

void site_protect_files(void)
{
	(void)chmod(SITE_FILES, 0700);
	(void)chmod(DATA_DIR, 0700);
}

static bool is_deleted(const char *dir)
{
	struct stat info;
	return stat(dir, &info) == 0 && info.st_nlink == 0;
}

bool site_has_lost_mount(void)
{
	return is_deleted(SITE_FILES) || is_deleted(DATA_DIR);
}

void site_mark_flows(void)
{
	if (access(FLOWS_DIR "/" POD_SITE_MARK, F_OK) != 0) // it fails until the agent has started
		(void)!credentials_write_text(FLOWS_DIR, POD_SITE_MARK, "\n", false, &(struct error){});
}

void site_keep_file(const char *name, const json_t *content)
{
	char path[sizeof SITE_FILES + NAME_BYTES];
	text_format(path, sizeof path, SITE_FILES "/%s", name);
	json_auto_t *present = json_load_file(path, 0, nullptr);
	SCOPED_PTR(free) char *text = json_equal(present, content) ? nullptr : json_dumps(content, 0);
	if (text != nullptr)
		(void)!credentials_write_text(SITE_FILES, name, text, false, &(struct error){});
}

// Removes one leftover for nftw. The locks and the upper directories stay, because other containers hold those locks
// and have mounts on those directories.
static int remove_leftover(const char *path, const struct stat *info, int type, struct FTW *where)
{
	if (strstr(path, SITE_FILES "/authority/") == path) // `init` takes over a CA that the owner has put there
		return 0;
	const char *name = path + where->base;
	const bool stays = type == FTW_DP || strstr(name, POD_LOCK_SUFFIX) != nullptr ||
	                   strstr(name, POD_NEXT_SUFFIX) != nullptr || strcmp(name, POD_SITE_MARK) == 0 ||
	                   strcmp(name, POD_NODE_FILE) == 0;
	if (where->level > 1 || !stays)
		(void)remove(path);
	return 0;
}

static int remove_any(const char *path, const struct stat *info, int type, struct FTW *where)
{
	return remove(path);
}

void site_remove_leftovers(void)
{
	(void)nftw(SITE_FILES, remove_leftover, 8, FTW_DEPTH | FTW_PHYS);
	(void)nftw(DATA_DIR, remove_leftover, 8, FTW_DEPTH | FTW_PHYS);
	if (access(FLOWS_DIR "/" POD_SITE_MARK, F_OK) == 0)
		(void)nftw(FLOWS_DIR, remove_any, 8, FTW_DEPTH | FTW_PHYS);
}
