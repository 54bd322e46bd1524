#include "manager/clients/cli/site/origin.h"

#include <dirent.h>
#include <limits.h>
#include <string.h>

#include "common/base/memory.h"
#include "common/tls/credentials.h"
#include "manager/clients/cli/site/system.h"

#define INTERFACES_DIR "/sys/class/net"

enum { LINE_BYTES = 80 };

// Reads into LINE_BYTES. False: the interface has no address, or that of a loopback interface.
static bool read_mac(const char *interface, char *line)
{
	char path[PATH_MAX];
	text_format(path, sizeof path, INTERFACES_DIR "/%s/address", interface);
	FILE *file = fopen(path, "re");
	if (file == nullptr)
		return false;
	const bool is_read = fgets(line, LINE_BYTES, file) != nullptr;
	(void)fclose(file);
	return is_read && line[strspn(line, "0:\n")] != '\0';
}

// Any interface counts, since the operator may have renamed it, or put it into a bridge or a bond.
enum site_origin origin_read(void)
{
	char line[LINE_BYTES];
	char *noted;
	struct error missing = {};
	if (credentials_read_text(SITE_DIR, SITE_ORIGIN, &noted, &missing) != 0)
		return ORIGIN_UNKNOWN;
	DIR *dir = opendir(INTERFACES_DIR);
	enum site_origin origin = dir != nullptr ? ORIGIN_ELSEWHERE : ORIGIN_UNKNOWN;
	for (const struct dirent *e; dir != nullptr && (e = readdir(dir)) != nullptr;)
		if (read_mac(e->d_name, line) && strcmp(line, noted) == 0)
			origin = ORIGIN_HERE;
	if (dir != nullptr)
		closedir(dir);
	memory_free(noted);
	return origin;
}

int origin_write(const char *interface, struct error *err)
{
	char line[LINE_BYTES];
	if (!read_mac(interface, line))
		return system_remove(SITE_DIR "/" SITE_ORIGIN, err);
	return credentials_write_text(SITE_DIR, SITE_ORIGIN, line, false, err);
}
