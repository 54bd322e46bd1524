#include "manager/clients/cli/doctor/local_bgp.h"

#include <net/if.h>
#include <string.h>

#include "common/base/scope.h"
#include "common/io/os/child.h"
#include "common/io/os/input_file.h"
#include "common/io/os/scoped.h"
#include "common/io/os/socket_address.h"
#include "common/model/routes/bird_sessions.h"
#include "common/model/value_text.h"

enum { TEXT_BYTES = 1 << 20, ASK_MS = 20000 };

static void query_bird(const char *command, struct bird_sessions *sessions)
{
	struct child_output out;
	const char *const argv[] = { "birdc", "-v", "-s", BIRD_SOCKET, command, nullptr };
	const bool has_answered = child_run(argv, TEXT_BYTES, ASK_MS, &out, nullptr) == 0 && out.status == 0;
	SCOPED_MEMORY char *answer = out.text;
	char *rest = has_answered ? answer : nullptr;
	(void)strsep(&rest, "\n"); // the greeting
	for (const char *line; (line = strsep(&rest, "\n")) != nullptr;)
		bird_sessions_take(sessions, line);
}

static bool has_password(void)
{
	SCOPED_MEMORY char *text = nullptr;
	size_t n;
	return input_file_read_text(BIRD_FILE, TEXT_BYTES, &text, &n, &(struct error){}) == 0 &&
	       strstr(text, " password \"") != nullptr;
}

// A router drops a SYN without a word unless both sides agree on the password, or on having none.
static bool accepts_unsigned_connection(const struct bgp_session *s)
{
	const int ttl = UINT8_MAX; // as TTL security demands
	const struct timeval limit = { .tv_sec = 2 };
	struct sockaddr_storage address = socket_address_of(&s->router, BGP_PORT);
	const bool is_v4 = ip_addr_is_v4(&s->router);
	SCOPED_FD const int fd = socket(address.ss_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
	if (!is_v4)
		((struct sockaddr_in6 *)&address)->sin6_scope_id = if_nametoindex(s->interface);
	return fd >= 0 && setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof limit) == 0 &&
	       setsockopt(fd, is_v4 ? IPPROTO_IP : IPPROTO_IPV6, is_v4 ? IP_TTL : IPV6_UNICAST_HOPS, &ttl, sizeof ttl) ==
	           0 &&
	       connect(fd, (struct sockaddr *)&address, sizeof address) == 0;
}

bool local_bgp_find_missing_password(struct error *why)
{
	struct bird_sessions sessions;
	if (!has_password())
		return false;
	bird_sessions_begin(&sessions);
	query_bird("show protocols all", &sessions);
	for (const struct bgp_session *s = sessions.items; s < sessions.items + sessions.n; s++) {
		if (!bgp_session_is_silent(s) || !accepts_unsigned_connection(s))
			continue;
		error_set(why, ERR_UNAVAILABLE,
		          "the BGP session with %s does not come up: the router lacks the BGP password, for it answers only "
		          "without one. Load the output of `anantactl router config` from a manager into it, or repeat this "
		          "machine's `init` or `join` with --no-password",
		          IP_ADDR_TEXT(&s->router));
		return true;
	}
	return false;
}

uint32_t local_bgp_count_sessions(struct error *why)
{
	char router[IP_ADDR_TEXT_BYTES];
	char cause[ERROR_TEXT_BYTES];
	struct bird_sessions sessions;
	uint32_t n_up = 0;
	bird_sessions_begin(&sessions);
	query_bird("show protocols all", &sessions);
	query_bird("show bfd sessions", &sessions);
	*why = (struct error){};
	if (sessions.n == 0)
		error_set(why, ERR_UNAVAILABLE, "BIRD has no BGP session; see `systemctl status bird`");
	for (const struct bgp_session *s = sessions.items; s < sessions.items + sessions.n; s++) {
		ip_addr_format(&s->router, router);
		n_up += s->is_up;
		if (!s->is_up)
			error_set(why, ERR_UNAVAILABLE, "the BGP session with %s does not come up: %s%s", router,
			          bgp_session_explain(s, cause, sizeof cause),
			          bgp_session_is_silent(s) && !has_password()
			              ? ". This machine has no BGP password. If the router has one, give "
			                "`anantactl join --password-file` a copy of /etc/ananta/issuer/bgp-password from a manager"
			              : "");
		else if (s->bfd == BFD_DOWN && why->code == 0)
			error_set(why, ERR_UNAVAILABLE, "%s does not answer BFD, so failures take seconds to notice", router);
	}
	return n_up;
}
