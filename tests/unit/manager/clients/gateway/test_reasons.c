// Programs decide by an error's values. Its sentence may say anything.

#include "common/base/memory.h"
#include "common/model/stored_causes.h"
#include "common/wire/message.h"
#include "manager/clients/cli/shell/command.h"
#include "manager/clients/gateway/request/reply.h"
#include "tests/support/suite.h"

static const struct outcome {
	enum reason reason;
	enum error_code code;
	unsigned status;
	const char *type;
	int exit_code;
	enum retry retry;
} outcomes[] = {
	{ REASON_BAD_REQUEST, ERR_INVALID, 400, "bad-request", 2, RETRY_NEVER },
	{ REASON_OBJECT_CHANGED, ERR_CONFLICT, 409, "conflict", 1, RETRY_AFRESH },
	{ REASON_CONFIG_CHANGED, ERR_CONFLICT, 409, "conflict", 1, RETRY_AFRESH },
	{ REASON_PRECONDITION, ERR_CONFLICT, 412, "outdated", 1, RETRY_NEVER },
	{ REASON_BUSY, ERR_LIMIT, 429, "too-many-requests", 1, RETRY_LATER },
	{ REASON_HOST_ALIVE, ERR_CONFLICT, 409, "conflict", 1, RETRY_LATER },
	{ REASON_NODE_REMOVED, ERR_DENIED, 403, "denied", 1, RETRY_NEVER },
	{ REASON_REVOKED, ERR_DENIED, 403, "denied", 1, RETRY_NEVER },
	{ REASON_TOKEN_UNVERIFIED, ERR_UNAVAILABLE, 503, "unavailable", 3, RETRY_LATER },
	{ REASON_PORT_CLOSED, ERR_UNAVAILABLE, 503, "unavailable", 3, RETRY_LATER },
	{ REASON_CONNECTION_LIMIT, ERR_UNAVAILABLE, 503, "unavailable", 3, RETRY_LATER },
	{ REASON_NO_ROUTE, ERR_UNAVAILABLE, 503, "unavailable", 3, RETRY_LATER },
	{ REASON_NONE, ERR_INVALID, 422, "invalid", 1, RETRY_NEVER },
	{ REASON_NONE, ERR_NOT_FOUND, 404, "not-found", 1, RETRY_NEVER },
	{ REASON_NONE, ERR_CONFLICT, 409, "conflict", 1, RETRY_NEVER },
	{ REASON_NONE, ERR_LIMIT, 409, "limit", 1, RETRY_NEVER },
	{ REASON_NONE, ERR_NO_MEMORY, 503, "unavailable", 3, RETRY_NEVER },
	{ REASON_NONE, ERR_TRUNCATED, 502, "managers-failed", 3, RETRY_NEVER },
	{ REASON_NONE, ERR_MALFORMED, 502, "managers-failed", 3, RETRY_NEVER },
	{ REASON_NONE, ERR_IO, 502, "managers-failed", 3, RETRY_NEVER },
	{ REASON_NONE, ERR_NOT_LEADER, 503, "unavailable", 3, RETRY_LATER },
	{ REASON_NONE, ERR_TIMEOUT, 504, "timeout", 3, RETRY_LATER },
	{ REASON_NONE, ERR_UNAVAILABLE, 503, "unavailable", 3, RETRY_LATER },
	{ REASON_NONE, ERR_VERSION, 409, "version", 1, RETRY_NEVER },
	{ REASON_NONE, ERR_DENIED, 403, "denied", 1, RETRY_NEVER },
	{ REASON_NONE, ERR_UNAUTHENTICATED, 401, "unauthenticated", 1, RETRY_NEVER },
};
static_assert(sizeof outcomes / sizeof *outcomes == N_REASONS - 1 - ERR_UNAUTHENTICATED, "each has an outcome");

static struct error decode(const uint8_t *bytes, size_t n)
{
	struct message m;
	struct error err = { 0 };
	ck_assert_msg(message_decode(bytes, n, &m, &err) == 0, "%s", err.text);
	ck_assert_int_eq(m.type, MESSAGE_ERROR);
	return m.error;
}

static struct error send_and_receive(const struct error *err)
{
	uint8_t *bytes;
	size_t n;
	ck_assert_int_eq(message_encode(&(struct message){ .type = MESSAGE_ERROR, .error = *err }, &bytes, &n), 0);
	const struct error received = decode(bytes, n);
	memory_free(bytes);
	return received;
}

// An Error with only a code, a text and, unless it is NULL, a reason.
static struct error receive(enum error_code code, const char *text, const char *reason)
{
	uint8_t bytes[128] = { 0x62, 0, 0x08, (uint8_t)code, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x01 };
	size_t n = 13;
	n += (size_t)sprintf((char *)bytes + n, "\x12%c%s", (int)strlen(text), text);
	if (reason != NULL)
		n += (size_t)sprintf((char *)bytes + n, "\x1a%c%s", (int)strlen(reason), reason);
	bytes[1] = (uint8_t)(n - 2);
	return decode(bytes, n);
}

static int fail_again(struct api_call *call, void *user, bool is_last)
{
	struct error *err = user;
	err->change_idx++; // counts the attempts
	return error_copy(&call->err, err);
}

static void check_outcome(struct error err, const struct outcome *want)
{
	char type[64];
	struct problem p;
	struct api_call call = { .err = err };
	problem_from_call(&p, &call);
	struct reply reply = reply_from_problem(&p);
	(void)text_format(type, sizeof type, "\"urn:ananta:problem:%s\"", want->type);
	ck_assert_msg(reply.status == want->status && strstr(reply.body->bytes, type) != NULL, "%s", reply.body->bytes);
	reply_fini(&reply);
	ck_assert_int_eq(cli_report(&err), want->exit_code);
	ck_assert_int_eq(error_row(&err)->retry, want->retry);
	ck_assert_int_eq(api_retry(&call, 3, fail_again, &err), want->code);
	ck_assert_uint_eq(err.change_idx, want->retry == RETRY_AFRESH ? 3 : 1);
}

START_TEST(no_sentence_changes_the_status_the_exit_code_or_the_retry)
{
	static const char *const sentences[] = {
		"", "vip: 203.0.113.1 is at version 3; try again; it was removed from the cluster, whose agent still answers"
	};
	ck_assert_ptr_nonnull(freopen("/dev/null", "w", stderr));
	for (size_t i = 0; i < sizeof outcomes / sizeof *outcomes; i++) {
		for (size_t k = 0; k < sizeof sentences / sizeof *sentences; k++) {
			struct error err;
			if (outcomes[i].reason != REASON_NONE)
				error_because(&err, outcomes[i].reason, "%s", sentences[k]);
			else
				error_set(&err, outcomes[i].code, "%s", sentences[k]);
			check_outcome(err, &outcomes[i]);
			error_prefix(&err, "some context: ");
			check_outcome(send_and_receive(&err), &outcomes[i]);
		}
	}
}
END_TEST

START_TEST(an_unknown_or_mismatched_reason_is_ignored)
{
	const struct error newer = receive(ERR_LIMIT, "full; try again", "of-a-later-version");
	const struct error mismatched = receive(ERR_DENIED, "no", "busy");
	ck_assert_int_eq(error_reason(&newer), REASON_NONE);
	ck_assert_uint_eq(error_row(&mismatched)->http_status, 403);
}
END_TEST

START_TEST(each_front_end_names_the_field_and_the_option_in_its_own_way)
{
	struct problem p;
	struct error err;
	error_advise(&err, ERR_CONFLICT, ERROR_OPTION_TAKE_OVER, "owner: differs; apply with --take-over");
	error_set_change(&err, 1, 3);
	err = send_and_receive(&err);
	ck_assert(err.change_idx == 1 && err.n_changes == 3);
	problem_from_call(&p, &(struct api_call){ .err = err });
	ck_assert_str_eq(p.err.text, "change 2 of 3: owner: differs; apply with take_over");
	ck_assert_str_eq(p.err.field, "owner");

	error_rename_field(&err, "--owner");
	ck_assert_str_eq(err.text, "change 2 of 3: --owner: differs; apply with --take-over");
	error_set(&err, ERR_INVALID, "settings: snat.rate: is 0");
	error_set_change(&err, 1, 3);
	error_set_change(&err, 0, 0);
	error_rename_field(&err, "");
	ck_assert_str_eq(err.text, "snat.rate: is 0");
	ck_assert_str_eq(err.field, "snat.rate");
}
END_TEST

// Released programs have stored these, and still compare them.
START_TEST(the_causes_of_marks_are_frozen)
{
	static const struct {
		const char *text;
		enum mark_cause cause;
	} rows[] = {
		{ "its agent has never connected", MARK_CAUSE_AWAITED },
		{ "dormant: it has been gone for long, and no VIP lists it", MARK_CAUSE_DORMANT },
		{ "agent stopped for 1.5 s; muxes reach it", MARK_CAUSE_STOPPED },
		{ "evacuation", MARK_CAUSE_EVACUATION },
		{ "interface missing", MARK_CAUSE_NO_VM },
		{ "interface without carrier: no VM has opened it, or its other end is down", MARK_CAUSE_NO_VM },
		{ "no socket at that path: the VM does not run", MARK_CAUSE_NO_VM },
		{ "nobody listens on the socket", MARK_CAUSE_NO_VM },
		{ "evacuation of rack 4", MARK_CAUSE_OTHER },
		{ "", MARK_CAUSE_OTHER },
	};
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++)
		ck_assert_msg(cause_read_mark(rows[i].text) == rows[i].cause, "%s", rows[i].text);
}
END_TEST

START_TEST(the_causes_of_events_are_frozen)
{
	char word[16];
	uint64_t seconds = 0;
	ck_assert(cause_read_back_in("900 packets/s, share 100, diverted; back in 60 s", 60, &seconds) && seconds == 60);
	ck_assert(!cause_read_back_in("diverted; back in 61 s", 60, &seconds));
	ck_assert(!cause_read_back_in("an operator asked for it", 60, &seconds));
	ck_assert(cause_read_mux_state("withdrawn, before announcing", word, sizeof word));
	ck_assert_str_eq(word, "withdrawn");
	ck_assert_int_eq(cause_read_link_end("the peer is silent"), LINK_END_SILENT);
	ck_assert_str_eq(PEER_SILENT, "the peer is silent");
	ck_assert_int_eq(cause_read_link_end("closed by the peer; it is revoked"), LINK_END_CLOSED);
	ck_assert_int_eq(cause_read_link_end("connection reset by peer"), LINK_END_OTHER);
	ck_assert(cause_has_other_gateways("it does not answer; other gateways are used instead"));
}
END_TEST

SUITE_MAIN("reasons", no_sentence_changes_the_status_the_exit_code_or_the_retry,
           an_unknown_or_mismatched_reason_is_ignored, each_front_end_names_the_field_and_the_option_in_its_own_way,
           the_causes_of_marks_are_frozen, the_causes_of_events_are_frozen)
