// What probes send, byte by byte, and what they make of answers.
#include "hostagent/core/health/probes/datagram_probe.h"
#include "hostagent/core/health/probes/dns_probe.h"
#include "hostagent/core/health/probes/grpc_health.h"
#include "hostagent/core/health/probes/http_status.h"
#include "hostagent/core/health/probes/ntp_probe.h"
#include "tests/support/suite.h"
#include "tests/support/vip_builder.h"

#define NONCE 0x1122334455667788
#define BYTES(literal) (const uint8_t *)(literal), sizeof(literal) - 1

static struct probe_what what;
static struct datagram_probe probe;

static void expect_bytes(const uint8_t *got, size_t n_got, const uint8_t *want, size_t n)
{
	ck_assert_uint_eq(n_got, n);
	ck_assert_mem_eq(got, want, n);
}

static void begin(struct probe_what wanted)
{
	what = wanted;
	datagram_probe_init(&probe, &what, NONCE);
}

// "" for a healthy server.
static const char *judge(const uint8_t *answer, size_t n)
{
	static char objection[PROBE_OBJECTION_BYTES];
	objection[0] = '\0';
	bool is_healthy = datagram_probe_judge(&probe, &what, answer, n, objection);
	ck_assert(is_healthy == (objection[0] == '\0'));
	return objection;
}

// ---- UDP ----

START_TEST(a_udp_probe_sends_its_bytes_and_looks_for_the_expected_ones_anywhere)
{
	begin((struct probe_what){ .type = PROBE_UDP, .send = "a\\x00\\r\\n", .expect_data = "\\x00ok" });
	expect_bytes(probe.request, probe.n, BYTES("a\0\r\n"));
	ck_assert_str_eq(judge(BYTES("\0ok")), "");
	ck_assert_str_eq(judge(BYTES("all\0\0ok here")), "");
	ck_assert_str_eq(judge(BYTES("ok\0o")), "the answer (4 bytes) lacks expect_data");
	ck_assert_str_eq(judge(BYTES("")), "the answer (0 bytes) lacks expect_data");
}
END_TEST

START_TEST(a_bare_udp_probe_sends_nothing_and_takes_any_answer)
{
	begin((struct probe_what){ .type = PROBE_UDP });
	ck_assert_uint_eq(probe.n, 0);
	ck_assert_str_eq(judge(BYTES("")), "");
	ck_assert_str_eq(judge(BYTES("x")), "");
}
END_TEST

// ---- DNS ----

#define ONE_QUESTION "\0\1\0\0\0\0\0\0"
#define NO_QUESTION "\0\0\0\0\0\0\0\0"
#define QUESTION "\3www\7example\0\0\1\0\1"

START_TEST(a_dns_probe_with_a_name_wants_noerror_for_its_own_question)
{
	begin((struct probe_what){ .type = PROBE_DNS, .name = "www.example" });
	expect_bytes(probe.request, probe.n, BYTES("\x77\x88\1\0" ONE_QUESTION QUESTION));
	ck_assert_str_eq(judge(BYTES("\x77\x88\x81\x80" ONE_QUESTION QUESTION)), "");
	ck_assert_str_eq(judge(BYTES("\x77\x88\x83\x80" ONE_QUESTION "\3WwW\7exAmple\0\0\1\0\1 records")), "");
	ck_assert_str_eq(judge(BYTES("\x77\x88\x81\x82" ONE_QUESTION QUESTION)), "SERVFAIL");
	ck_assert_str_eq(judge(BYTES("\x77\x88\x81\x83" ONE_QUESTION QUESTION)), "NXDOMAIN");
	ck_assert_str_eq(judge(BYTES("\x77\x88\x81\x85" NO_QUESTION)), "REFUSED");
	ck_assert_str_eq(judge(BYTES("\x77\x88\x81\x86" NO_QUESTION)), "response code 6");
	const char *other = "the answer is for another query";
	ck_assert_str_eq(judge(BYTES("\x77\x89\x81\x80" ONE_QUESTION QUESTION)), other);
	ck_assert_str_eq(judge(BYTES("\x77\x88\x81\x80" ONE_QUESTION "\3www\7example\0\0\2\0\1")), other);
	ck_assert_str_eq(judge(BYTES("\x77\x88\x81\x80" NO_QUESTION QUESTION)), other);
	ck_assert_str_eq(judge(BYTES("\x77\x88\x81\x80" ONE_QUESTION "\3www")), other);
	ck_assert_str_eq(judge(probe.request, probe.n), "the answer is not DNS"); // an echo
	ck_assert_str_eq(judge(BYTES("\x77\x88\xa1\x80" ONE_QUESTION QUESTION)), "the answer is not DNS");
	ck_assert_str_eq(judge(BYTES("\x77\x88\x81\x80")), "the answer is not DNS");
}
END_TEST

START_TEST(a_dns_probe_without_a_name_takes_a_refusal)
{
	begin((struct probe_what){ .type = PROBE_DNS });
	expect_bytes(probe.request, probe.n, BYTES("\x77\x88\1\0" ONE_QUESTION "\0\0\2\0\1"));
	ck_assert_str_eq(judge(BYTES("\x77\x88\x81\x85" NO_QUESTION)), "");
	ck_assert_str_eq(judge(BYTES("\x77\x89\x81\x85" NO_QUESTION)), "the answer is for another query");
}
END_TEST

START_TEST(the_longest_names_fit_their_requests)
{
	struct probe_what longest = { .type = PROBE_DNS };
	memset(longest.name, 'a', sizeof longest.name - 1);
	memset(longest.path, '/', sizeof longest.path - 1);
	memset(longest.service, 's', sizeof longest.service - 1);
	longest.name[63] = '.';
	begin(longest);
	ck_assert_uint_eq(probe.n, DNS_PROBE_BYTES);
	char request[HTTP_REQUEST_BYTES];
	size_t n = http_request_write(&longest, request);
	ck_assert_str_eq(request + n - 9, "close\r\n\r\n");
	uint8_t body[GRPC_HEALTH_REQUEST_BYTES];
	ck_assert_uint_eq(grpc_health_write(longest.service, body), 7 + strlen(longest.service));
}
END_TEST

// ---- NTP ----

static const char *judge_ntp(uint8_t first, uint8_t stratum, const char *reference, uint8_t origin_flip, size_t n)
{
	uint8_t answer[NTP_PROBE_BYTES + 20] = { first, stratum };
	memcpy(answer + 12, reference, 4);
	memcpy(answer + 24, probe.request + 40, 8);
	answer[31] ^= origin_flip;
	return judge(answer, n);
}

START_TEST(an_ntp_probe_wants_a_synchronized_server)
{
	static const uint8_t zeros[39];
	const char *unsynchronized = "the server is not synchronized";
	begin((struct probe_what){ .type = PROBE_NTP });
	ck_assert_uint_eq(probe.n, 48);
	ck_assert_uint_eq(probe.request[0], 0x23);
	ck_assert_mem_eq(probe.request + 1, zeros, sizeof zeros);
	ck_assert_str_eq(judge_ntp(0x24, 1, "GOES", 0, 48), "");
	ck_assert_str_eq(judge_ntp(0x5c, 15, "\x0a\0\0\1", 0, 68), ""); // version 3, before a leap second
	ck_assert_str_eq(judge_ntp(0xe4, 2, "\x0a\0\0\1", 0, 48), unsynchronized);
	ck_assert_str_eq(judge_ntp(0x24, 16, "\x0a\0\0\1", 0, 48), unsynchronized);
	ck_assert_str_eq(judge_ntp(0x24, 0, "A\"\nB", 0, 48), unsynchronized);
	ck_assert_str_eq(judge_ntp(0xe4, 0, "RATE", 0, 48), "kiss code RATE");
	ck_assert_str_eq(judge_ntp(0x24, 1, "GOES", 1, 48), "the answer is for another request");
	ck_assert_str_eq(judge_ntp(0x24, 1, "GOES", 0, 47), "the answer is not NTP");
	ck_assert_str_eq(judge(probe.request, probe.n), "the answer is not NTP");
}
END_TEST

// ---- gRPC ----

static const char *judge_grpc(const char *http_status, const char *grpc_status, const uint8_t *body, size_t n)
{
	static char objection[PROBE_OBJECTION_BYTES];
	struct grpc_health h = { 0 };
	objection[0] = '\0';
	grpc_health_on_header(&h, BYTES(":status"), (const uint8_t *)http_status, strlen(http_status));
	for (size_t i = 0; i < n; i++)
		grpc_health_on_body(&h, body + i, 1);
	grpc_health_on_header(&h, BYTES("grpc-status"), (const uint8_t *)grpc_status, strlen(grpc_status));
	grpc_health_on_header(&h, BYTES("grpc-status-details-bin"), BYTES("7"));
	bool is_healthy = grpc_health_evaluate(&h, objection);
	ck_assert(is_healthy == (objection[0] == '\0'));
	return objection;
}

START_TEST(a_health_check_names_its_service_and_wants_serving)
{
	uint8_t body[GRPC_HEALTH_REQUEST_BYTES];
	expect_bytes(body, grpc_health_write("", body), BYTES("\0\0\0\0\0"));
	expect_bytes(body, grpc_health_write("shop", body), BYTES("\0\0\0\0\6\x0a\4shop"));
	ck_assert_str_eq(judge_grpc("200", "0", BYTES("\0\0\0\0\2\x08\1")), "");
	ck_assert_str_eq(judge_grpc("200", "0", BYTES("\0\0\0\0\2\x08\2")), "NOT_SERVING");
	ck_assert_str_eq(judge_grpc("200", "0", BYTES("\0\0\0\0\3\x08\x81\1")), "UNKNOWN");
	ck_assert_str_eq(judge_grpc("200", "0", BYTES("\0\0\0\0\0")), "UNKNOWN");
	ck_assert_str_eq(judge_grpc("200", "5", BYTES("")), "the server does not know this service");
	ck_assert_str_eq(judge_grpc("200", "12", BYTES("")), "the server has no health service");
	ck_assert_str_eq(judge_grpc("200", "14", BYTES("\0\0\0\0\2\x08\1")), "grpc-status 14");
	ck_assert_str_eq(judge_grpc("200", "", BYTES("\0\0\0\0\2\x08\1")), "the answer is not gRPC");
	ck_assert_str_eq(judge_grpc("200", "65536", BYTES("\0\0\0\0\2\x08\1")), "the answer is not gRPC");
	ck_assert_str_eq(judge_grpc("404", "0", BYTES("\0\0\0\0\2\x08\1")), "HTTP status 404");
}
END_TEST

START_TEST(unknown_fields_of_a_health_response_are_skipped_and_broken_ones_refused)
{
	const char *malformed = "the health response is malformed";
	// A string, the status, a varint, 32 bits and 64 bits.
	ck_assert_str_eq(judge_grpc("200", "0", BYTES("\0\0\0\0\x16\x12\2\x08\2\x08\1\x18\2\x25wxyz\x29stuvwxyz")), "");
	ck_assert_str_eq(judge_grpc("200", "0", BYTES("")), malformed);
	ck_assert_str_eq(judge_grpc("200", "0", BYTES("\1\0\0\0\2\x08\1")), malformed);
	ck_assert_str_eq(judge_grpc("200", "0", BYTES("\0\0\0\0\3\x08\1")), malformed);
	ck_assert_str_eq(judge_grpc("200", "0", BYTES("\0\0\0\0\2\x08\x81")), malformed);
	ck_assert_str_eq(judge_grpc("200", "0", BYTES("\0\0\0\0\4\x08\1\x12\1")), malformed);
	ck_assert_str_eq(judge_grpc("200", "0", BYTES("\0\0\0\0\3\x08\1\x13")), malformed);
	uint8_t long_body[GRPC_HEALTH_BODY_BYTES + 1] = "\0\0\0\0\xfb\x08\1\x12\xf6\1"; // whole but for its last byte
	ck_assert_str_eq(judge_grpc("200", "0", long_body, sizeof long_body - 1), "");
	ck_assert_str_eq(judge_grpc("200", "0", long_body, sizeof long_body), malformed);
}
END_TEST

// ---- Words ----

START_TEST(the_host_is_the_name_or_the_dip_and_a_cause_names_what_was_asked)
{
	static const struct {
		struct probe_what what;
		const char *authority;
		const char *cause;
	} rows[] = {
		{ { .type = PROBE_HTTP, .port = 80, .path = "/" }, "10.1.1.11", "http 80 /: no" },
		{ { .type = PROBE_HTTP, .port = 443, .path = "/" }, "10.1.1.11:443", "http 443 /: no" },
		{ { .type = PROBE_HTTPS, .port = 443, .path = "/" }, "10.1.1.11", "https 443 /: no" },
		{ { .type = PROBE_HTTPS, .port = 8443, .path = "/x", .name = "a.b" }, "a.b", "https 8443 /x: no" },
		{ { .type = PROBE_GRPC, .port = 1, .name = "a.b", .service = "Cart" }, "a.b", "grpc 1 Cart: no" },
		{ { .type = PROBE_DNS, .port = 53, .name = "a.b" }, "a.b", "dns 53 a.b: no" },
		{ { .type = PROBE_UDP, .port = 7, .send = "secret" }, "10.1.1.11:7", "udp 7: no" },
	};
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		char authority[PROBE_AUTHORITY_BYTES];
		char cause[CAUSE_BYTES];
		what = rows[i].what;
		what.dip = test_addr("10.1.1.11");
		probe_what_authority(&what, authority);
		probe_what_cause(&what, "no", cause);
		ck_assert_str_eq(authority, rows[i].authority);
		ck_assert_str_eq(cause, rows[i].cause);
	}
}
END_TEST

SUITE_MAIN("probe messages", a_udp_probe_sends_its_bytes_and_looks_for_the_expected_ones_anywhere,
           a_bare_udp_probe_sends_nothing_and_takes_any_answer,
           a_dns_probe_with_a_name_wants_noerror_for_its_own_question, a_dns_probe_without_a_name_takes_a_refusal,
           the_longest_names_fit_their_requests, an_ntp_probe_wants_a_synchronized_server,
           a_health_check_names_its_service_and_wants_serving,
           unknown_fields_of_a_health_response_are_skipped_and_broken_ones_refused,
           the_host_is_the_name_or_the_dip_and_a_cause_names_what_was_asked)
