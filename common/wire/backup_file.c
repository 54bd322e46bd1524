#include "common/wire/backup_file.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "common/base/check.h"
#include "common/base/hash.h"
#include "common/base/text.h"

const char *backup_file_format_line(uint64_t version, const uint8_t *snapshot, size_t n, char *buf)
{
	CHECK(text_format(buf, BACKUP_LINE_BYTES, "ananta-backup 1 version=%" PRIu64 " bytes=%zu hash=%016" PRIx64 "\n",
	                  version, n, hash_bytes(snapshot, n, 0)));
	return buf;
}

int backup_file_find_snapshot(const uint8_t *bytes, size_t n, const uint8_t **ret_snapshot, size_t *ret_n,
                              struct error *err)
{
	char line[BACKUP_LINE_BYTES] = "";
	uint64_t version;
	uint64_t hash;
	size_t n_snapshot;
	const uint8_t *end = memchr(bytes, '\n', n < BACKUP_LINE_BYTES ? n : BACKUP_LINE_BYTES);
	if (end != nullptr)
		memcpy(line, bytes, (size_t)(end - bytes));
	if (sscanf(line, "ananta-backup 1 version=%" SCNu64 " bytes=%zu hash=%" SCNx64, &version, &n_snapshot, &hash) != 3)
		return error_set(err, ERR_INVALID, "is not a backup of `anantactl cluster backup`");
	size_t n_head = (size_t)(end - bytes) + 1;
	if (n - n_head != n_snapshot || hash_bytes(bytes + n_head, n_snapshot, 0) != hash)
		return error_set(err, ERR_INVALID, "is damaged: %zu bytes of %zu are present, or the checksum is wrong",
		                 n - n_head, n_snapshot);
	*ret_snapshot = bytes + n_head;
	*ret_n = n_snapshot;
	return 0;
}
