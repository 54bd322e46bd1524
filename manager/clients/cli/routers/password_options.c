#include "manager/clients/cli/routers/password_options.h"

#include "common/base/text.h"

int password_options_read(const struct options *o, char ret_password[BGP_PASSWORD_BYTES], struct error *err)
{
	const char *text = options_get(o, "--password");
	const char *file = options_get(o, "--password-file");
	if (text != nullptr && file != nullptr)
		return error_set(err, ERR_INVALID, "--password: give either this or --password-file");
	if (options_has(o, "--no-password") && (text != nullptr || file != nullptr))
		return error_set(err, ERR_INVALID, "--no-password: give either this or a password");
	if (text != nullptr && (!bgp_password_is_valid(text) || !text_copy(ret_password, BGP_PASSWORD_BYTES, text)))
		return error_set(err, ERR_INVALID, "--password: must be " BGP_PASSWORD_RULE);
	if (file != nullptr && bgp_password_read_file(file, ret_password, err) != 0)
		return error_prefix(err, "--password-file: ");
	return 0;
}
