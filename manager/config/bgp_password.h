// The site's BGP password, in a file of the issuer's directory. `init` makes it, and each manager passes it on to the
// machines that join. It is not part of the replicated state, so no query, event or audit record can show it.
#pragma once

#include "common/model/routes/bird_config.h"

#define BGP_PASSWORD_FILE "bgp-password"

// Reads a user's file with one line, or standard input for "-", and ignores white space at its end. The message of
// ERR_INVALID never quotes the password.
NODISCARD int bgp_password_read_file(const char *path, char ret_password[BGP_PASSWORD_BYTES], struct error *err);

// Reads BGP_PASSWORD_FILE in `dir`. Without that file, the password is "".
NODISCARD int bgp_password_read(const char *dir, char ret_password[BGP_PASSWORD_BYTES], struct error *err);

// Writes BGP_PASSWORD_FILE, which only the owner of `dir` can read. Fails with ERR_IO.
NODISCARD int bgp_password_write(const char *dir, const char *password, struct error *err);
