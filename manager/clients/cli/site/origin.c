#include "manager/clients/cli/site/origin.h"

#include <dirent.h>
#include <limits.h>
#include <string.h>

#include "common/io/os/scoped.h"
#include "common/tls/credentials.h"
#include "manager/clients/cli/site/system.h"

#define INTERFACES_DIR "/sys/class/net"

enum { LINE_BYTES = 80 };

// Reads the MAC address into `line`, which has LINE_BYTES. Returns false if the interface has no address, or only
// zeros, as a loopback interface does.
static bool read_mac(const char *interface, char *line)
{
	char path[PATH_MAX];
	text_format(path, sizeof path, INTERFACES_DIR "/%s/address", interface);
	SCOPED_PTR(fclose) FILE *file = fopen(path, "re");
	if (file == nullptr || fgets(line, LINE_BYTES, file) == nullptr)
		return false;
	return line[strspn(line, "0:\n")] != '\0';
}

// Any interface counts, since the operator may have renamed the original one, or put it into a bridge or a bond.
enum site_origin origin_read(void)
{
	char line[LINE_BYTES];
	SCOPED_MEMORY char *noted = nullptr;
	struct error missing = {};
	if (credentials_read_text(SITE_DIR, SITE_ORIGIN, &noted, &missing) != 0)
		return ORIGIN_UNKNOWN;
	SCOPED_PTR(closedir) DIR *dir = opendir(INTERFACES_DIR);
	if (dir == nullptr)
		return ORIGIN_UNKNOWN;
	for (const struct dirent *e; (e = readdir(dir)) != nullptr;)
		if (read_mac(e->d_name, line) && strcmp(line, noted) == 0)
			return ORIGIN_HERE;
	return ORIGIN_ELSEWHERE;
}

int origin_write(const char *interface, struct error *err)
{
	char line[LINE_BYTES];
	if (!read_mac(interface, line))
		return system_remove(SITE_DIR "/" SITE_ORIGIN, err);
	return credentials_write_text(SITE_DIR, SITE_ORIGIN, line, false, err);
}
