#include "common/io/os/program.h"

#include <errno.h>
#include <getopt.h>
#include <limits.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "common/base/text.h"
#include "common/io/os/log.h"

// systemd starts a program that ended again after 200 ms, and writes six lines about it; what is missing may be missing for days.
enum { RETRY_S = 2 };

static void print_help(const char *name, const char *about, const struct program_flag *flags, uint32_t n_flags)
{
	printf("usage: %s --config FILE [--check-config|--reload", name);
	for (uint32_t i = 0; i < n_flags; i++)
		if (flags[i].value == NULL)
			printf("|--%s", flags[i].name);
	printf("]\n");
	for (uint32_t i = 0; i < n_flags; i++)
		if (flags[i].value != NULL)
			printf("       %s --%s %s\n", name, flags[i].name, flags[i].value);
	printf("\n%s\n\n"
	       "  --config FILE    the configuration (JSON); see %s(8)\n"
	       "  --check-config   check the configuration and the certificate, and exit with 0 if both are valid, or 1\n"
	       "  --reload         check it, and have the running program apply what needs no restart\n",
	       about, name);
	for (uint32_t i = 0; i < n_flags; i++)
		printf("  --%-14s %s\n", flags[i].name, flags[i].help);
	printf("  --version        print the version\n"
	       "  --help           print this text\n");
}

static int usage_error(const char *name)
{
	fprintf(stderr, "try `%s --help`\n", name);
	return PROGRAM_EXIT_CONFIG;
}

enum { FLAG_CODE = 256 }; // of the first one; its others are characters

static void fill_table(struct option *table, const struct program_flag *flags, uint32_t n_flags)
{
	static const struct option common[] = { { "config", required_argument, NULL, 'c' },
		                                    { "check-config", no_argument, NULL, 'k' },
		                                    { "reload", no_argument, NULL, 'r' },
		                                    { "version", no_argument, NULL, 'v' },
		                                    { "help", no_argument, NULL, 'h' } };
	memcpy(table, common, sizeof common);
	table += sizeof common / sizeof *common;
	for (uint32_t i = 0; i < n_flags; i++)
		table[i] = (struct option){ flags[i].name, flags[i].value != NULL ? required_argument : no_argument, NULL,
			                        FLAG_CODE + (int)i };
	table[n_flags] = (struct option){ 0 };
}

const char *program_take_value(const char *name, const char *option, const char *earlier, const char *value)
{
	if (earlier != NULL && strcmp(earlier, value) != 0)
		fprintf(stderr, "%s%s: warning: --%s is given more than once, and only the last value counts\n",
		        log_priority(LOG_WARN), name, option);
	return value;
}

bool program_parse_options(int argc, char **argv, const char *name, const char *about, struct program_flag *flags,
                           uint32_t n_flags, struct program_options *ret_options, int *ret_status)
{
	struct option table[5 + PROGRAM_FLAGS_MAX + 1];
	struct program_options o = { 0 };
	bool needs_config = true;
	fill_table(table, flags, n_flags);
	for (int c; (c = getopt_long(argc, argv, "", table, NULL)) != -1;) {
		switch (c) {
		case 'c': o.config = program_take_value(name, "config", o.config, optarg); break;
		case 'k': o.checks_only = true; break;
		case 'r': o.checks_only = o.reloads = true; break;
		case 'v':
			printf("%s %s\n", name, ANANTA_VERSION);
			*ret_status = EXIT_SUCCESS;
			return false;
		case 'h':
			print_help(name, about, flags, n_flags);
			*ret_status = EXIT_SUCCESS;
			return false;
		case '?': *ret_status = usage_error(name); return false;
		default: {
			struct program_flag *flag = &flags[c - FLAG_CODE];
			flag->given = program_take_value(name, flag->name, flag->given, optarg != NULL ? optarg : "");
			needs_config &= flag->value == NULL && !flag->needs_no_config;
		}
		}
	}
	if ((o.config != NULL || !needs_config) && optind == argc) {
		*ret_options = o;
		return true;
	}
	fprintf(stderr, optind == argc ? "%s: --config FILE is missing\n" : "%s: too many arguments\n", name);
	*ret_status = usage_error(name);
	return false;
}

void program_init_loop(uv_loop_t *loop)
{
	struct error err = { 0 };
	const int status = uv_loop_init(loop);
	if (status == 0)
		return;
	error_set(&err, ERR_IO, "cannot make an event loop (epoll_create1, eventfd2): %s", uv_strerror(status));
	exit(program_fail(program_invocation_short_name, ERR_IO, &err));
}

void program_watch_signals(struct program_signals *s, uv_loop_t *loop, uv_signal_cb on_signal, void *user)
{
	static const int numbers[] = { SIGTERM, SIGINT };
	for (int i = 0; i < 2; i++) {
		uv_signal_init(loop, &s->handles[i]);
		s->handles[i].data = user;
		uv_signal_start(&s->handles[i], on_signal, numbers[i]);
	}
}

void program_close_signals(struct program_signals *s)
{
	for (int i = 0; i < 2; i++)
		uv_close((uv_handle_t *)&s->handles[i], NULL);
}

// sd_notify(3). False when systemd has not started the program, or does not want to know.
static bool tell_systemd(const char *text)
{
	struct sockaddr_un where = { .sun_family = AF_UNIX };
	const char *path = getenv("NOTIFY_SOCKET");
	size_t n = path != NULL ? strlen(path) : 0;
	if (n == 0 || n >= sizeof where.sun_path)
		return false;
	memcpy(where.sun_path, path, n);
	if (path[0] == '@')
		where.sun_path[0] = '\0'; // not in the file system
	int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	socklen_t length = (socklen_t)(offsetof(struct sockaddr_un, sun_path) + n);
	bool is_told = fd >= 0 && sendto(fd, text, strlen(text), MSG_NOSIGNAL, (struct sockaddr *)&where, length) >= 0;
	if (!is_told)
		log_warn("systemd-not-told", "socket=%s text=\"%s\"", path, strerror(errno));
	if (fd >= 0)
		close(fd);
	return is_told;
}

void program_tell_ready(void)
{
	(void)tell_systemd("READY=1");
}

void program_tell_status(const char *format, ...)
{
	char status[sizeof "STATUS=" + ERROR_TEXT_BYTES] = "STATUS=";
	size_t n = strlen(status);
	va_list args;
	va_start(args, format);
	(void)text_vformat(status + n, sizeof status - n, format, args);
	va_end(args);
	(void)tell_systemd(status);
}

int program_fail(const char *name, int code, const struct error *err)
{
	char status[sizeof "STATUS=" + sizeof err->text];
	fprintf(stderr, "%s%s: %s\n", log_priority(LOG_ERROR), name, err->text);
	snprintf(status, sizeof status, "STATUS=%s", err->text);
	if (tell_systemd(status))
		sleep(RETRY_S);
	return code == ERR_INVALID || code == ERR_CONFLICT ? PROGRAM_EXIT_CONFIG : EXIT_FAILURE;
}
