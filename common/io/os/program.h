// What the three daemons share: the command line (--config FILE, --check-config, --reload, --version, --help), and how they end.
#pragma once

#include <stdbool.h>
#include <stdint.h>
#include <uv.h>

#include "common/base/error.h"
#include "common/model/identity.h"

enum { PROGRAM_EXIT_CONFIG = 2 }; // the command line or the configuration is wrong

struct program_options {
	const char *config;
	bool checks_only; // say whether the configuration is right, and end
	bool reloads; // with checks_only: if it is right, call reload_request
};

// An option of one program, or of some.
struct program_flag {
	const char *name; // "print-bird"
	const char *help;
	const char *value; // what it takes, as --help names it ("FILE"); then the program needs no --config. NULL: nothing
	bool needs_no_config; // although it takes no value
	const char *given; // is set to the value, or to "" where there is none; NULL: it was not given
};

// `name` is the program's, `about` what --help says of it, `flags` its own options, up to PROGRAM_FLAGS_MAX. True to go on; else the program ends
// with *ret_status.
enum { PROGRAM_FLAGS_MAX = 8 };
bool program_parse_options(int argc, char **argv, const char *name, const char *about, struct program_flag *flags,
                           uint32_t n_flags, struct program_options *ret_options, int *ret_status);

// Returns the value of an option that takes one. If it replaces another value, a warning goes to stderr.
const char *program_take_value(const char *name, const char *option, const char *earlier, const char *value);

// For --check-config, once the configuration was read: says on stderr what is wrong with the certificate of `role`/`owner` in `tls_dir`, a sentence
// each. Returns the exit status; what is only a warning makes none.
int program_check_credentials(const char *name, const char *tls_dir, enum identity_role role, const char *owner);

// Ends the program through program_fail if the kernel refuses.
void program_init_loop(uv_loop_t *loop);

// SIGTERM and SIGINT, for `on_signal`, whose handle has `user` as its data; from the loop's next turn on. They keep the loop running until
// they are closed.
struct program_signals {
	uv_signal_t handles[2];
};
void program_watch_signals(struct program_signals *s, uv_loop_t *loop, uv_signal_cb on_signal, void *user);
void program_close_signals(struct program_signals *s);

// Tells systemd that the program does its work now, where its unit says Type=notify (sd_notify(3)); else it does nothing.
void program_tell_ready(void);

// What `systemctl status` shows of a program that runs; else it does nothing.
void program_tell_status(const char *format, ...) __attribute__((format(printf, 1, 2)));

// Says on stderr, and in `systemctl status`, why the program cannot start; returns its exit status. Under systemd it takes 2 s, or until a signal
// comes, so that a unit that keeps trying does not fill the journal.
int program_fail(const char *name, int code, const struct error *err);
