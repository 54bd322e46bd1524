// No event changes a certificate. A snapshot's hard links do change the files' times, which no program must notice.
#include "common/tls/credentials_files.h"
#include "tests/pair/programs/replace.h"

REPLACE(credentials_file_has_changed, bool, const char *dir, int file, const struct credentials_mark *mark)
{
	return false;
}
