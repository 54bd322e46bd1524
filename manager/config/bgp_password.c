#include "manager/config/bgp_password.h"

#include <errno.h>
#include <limits.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/scope.h"
#include "common/base/text.h"
#include "common/io/os/input_file.h"
#include "common/tls/credentials.h"

constexpr size_t FILE_BYTES = 4096;

// Reads a password, without any characters of `padding` at the end of its file.
static int read_trimmed(const char *path, const char *padding, char ret_password[BGP_PASSWORD_BYTES], struct error *err)
{
	SCOPED_MEMORY char *text = nullptr;
	size_t n;
	if (input_file_read_text(path, FILE_BYTES, &text, &n, err) != 0)
		return err->code = ERR_INVALID;
	while (n > 0 && strchr(padding, text[n - 1]) != nullptr)
		text[--n] = '\0';
	if (bgp_password_is_valid(text) && text_copy(ret_password, BGP_PASSWORD_BYTES, text))
		return 0;
	return error_set(err, ERR_INVALID, "must be " BGP_PASSWORD_RULE);
}

int bgp_password_read_file(const char *path, char ret_password[BGP_PASSWORD_BYTES], struct error *err)
{
	return read_trimmed(path, " \t\r\n", ret_password, err);
}

int bgp_password_read(const char *dir, char ret_password[BGP_PASSWORD_BYTES], struct error *err)
{
	char path[PATH_MAX];
	text_format(path, sizeof path, "%s/" BGP_PASSWORD_FILE, dir);
	ret_password[0] = '\0';
	if ((access(path, F_OK) != 0 && errno == ENOENT) || read_trimmed(path, "\r\n", ret_password, err) == 0)
		return 0;
	return error_prefix(err, "the BGP password in %s: ", dir);
}

int bgp_password_write(const char *dir, const char *password, struct error *err)
{
	char line[BGP_PASSWORD_BYTES + 1];
	char path[PATH_MAX];
	struct stat owner;
	text_format(line, sizeof line, "%s\n", password);
	text_format(path, sizeof path, "%s/" BGP_PASSWORD_FILE, dir);
	TRY(credentials_write_text(dir, BGP_PASSWORD_FILE, line, true, err));
	if (stat(dir, &owner) != 0 || lchown(path, owner.st_uid, owner.st_gid) != 0) // a manager may run already
		return error_set(err, ERR_IO, "%s: %s", path, strerror(errno));
	return 0;
}
