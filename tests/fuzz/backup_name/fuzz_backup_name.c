// Any name of a file among a manager's backups. A manager deletes the backups that it recognizes, so it may recognize
// only the names that it would write itself.
#include <string.h>

#include "common/base/check.h"
#include "common/io/os/backup_dir.h"
#include "tests/fuzz/reached.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	char name[256] = "";
	struct kept_backup backup;
	if (size == 0 || size >= sizeof name)
		return 0;
	memcpy(name, data, size);
	if (!backup_name_parse(name, &backup))
		return 0;
	CHECK(backup.kind < BACKUP_KINDS && strchr(name, '/') == nullptr);
	CHECK(strcmp(BACKUP_NAME_TEXT(&backup), name) == 0);
	REACHED("a backup");
	return 0;
}
