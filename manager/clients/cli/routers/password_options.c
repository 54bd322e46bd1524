#include "manager/clients/cli/routers/password_options.h"

#include "common/base/scope.h"
#include "common/base/text.h"
#include "common/io/os/input_file.h"

enum { PASSWORD_FILE_BYTES = 4096 };

static int copy_password(const char *option, const char *text, char ret_password[BGP_PASSWORD_BYTES], struct error *err)
{
	if (bgp_password_is_valid(text) && text_copy(ret_password, BGP_PASSWORD_BYTES, text))
		return 0;
	return error_set(err, ERR_INVALID, "%s: must be " BGP_PASSWORD_RULE, option);
}

int password_options_read(const struct options *o, char ret_password[BGP_PASSWORD_BYTES], struct error *err)
{
	const char *file = options_get(o, "--password-file");
	SCOPED_MEMORY char *text = nullptr;
	size_t n;
	if (options_has(o, "--password") && file != nullptr)
		return error_set(err, ERR_INVALID, "--password: give either this or --password-file");
	if (options_has(o, "--password"))
		return copy_password("--password", options_get(o, "--password"), ret_password, err);
	if (file == nullptr)
		return 0;
	if (input_file_read_text(file, PASSWORD_FILE_BYTES, &text, &n, err) != 0) {
		err->code = ERR_INVALID;
		return error_prefix(err, "--password-file: ");
	}
	while (n > 0 && (text[n - 1] == '\n' || text[n - 1] == '\r'))
		text[--n] = '\0';
	return copy_password("--password-file", text, ret_password, err);
}
