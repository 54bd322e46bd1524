// The list of issuers: its text, its steps, and the handshakes that it refuses.
#include "tests/support/suite.h"

#include <string.h>
#include <time.h>

#include "common/base/memory.h"
#include "common/tls/session.h"
#include "tests/support/test_pki.h"

#define HEX(digit) digit digit digit digit digit digit digit digit
#define PRINT(digit) HEX(HEX(digit))

static struct named_issuer issuer_of(char digit, uint64_t from_s)
{
	struct named_issuer issuer = { .from_s = from_s };
	memset(issuer.fingerprint, digit, FINGERPRINT_BYTES - 1);
	return issuer;
}

static enum issuer_status status_of(const struct issuer_list *list, struct named_issuer signer, uint32_t depth)
{
	return issuer_list_evaluate(list, &(struct chain_summary){ PRINT("c"), signer, depth });
}

START_TEST(only_the_named_issuer_the_ca_and_its_later_issuers_are_accepted)
{
	const struct named_issuer old = issuer_of('1', 100);
	const struct named_issuer next = issuer_of('2', 200);
	struct issuer_list list = { 0 };
	ck_assert_int_eq(status_of(&list, old, 2), ISSUER_ACCEPTED);
	ck_assert_int_eq(issuer_list_begin(&list, &next, "", 0, NULL), 0);
	ck_assert_int_eq(status_of(&list, old, 1), ISSUER_OUTGOING);
	issuer_list_finish(&list);
	ck_assert_int_eq(status_of(&list, old, 1), ISSUER_RETIRED);
	ck_assert_int_eq(status_of(&list, next, 1), ISSUER_ACCEPTED);
	ck_assert_int_eq(status_of(&list, (struct named_issuer){ 0 }, 0), ISSUER_ACCEPTED);
	ck_assert_int_eq(status_of(&list, issuer_of('3', 200), 1), ISSUER_RETIRED);
	ck_assert_int_eq(status_of(&list, issuer_of('3', 201), 1), ISSUER_ACCEPTED);
	ck_assert_int_eq(status_of(&list, issuer_of('3', 201), 2), ISSUER_RETIRED); // the old issuer may have made it
	ck_assert_int_eq(issuer_list_begin(&list, &old, "", 0, NULL), ERR_INVALID);

	const struct named_issuer last = issuer_of('4', 300);
	ck_assert_int_eq(issuer_list_begin(&list, &last, PRINT("c"), 0, NULL), 0);
	ck_assert_int_eq(status_of(&list, (struct named_issuer){ 0 }, 0), ISSUER_OUTGOING);
	ck_assert_int_eq(status_of(&list, issuer_of('5', 400), 1), ISSUER_OUTGOING);
}
END_TEST

// Each bit of `steps` says whether that replacement is finished or interrupted.
START_TEST(in_any_order_of_steps_the_generation_rises_and_no_retired_issuer_returns)
{
	enum { N = 6 };
	for (unsigned steps = 0; steps < 1u << N; steps++) {
		struct issuer_list list = { 0 };
		unsigned n_retired = 0;
		for (unsigned i = 1; i <= N; i++) {
			const struct named_issuer next = issuer_of((char)('0' + i), 100 + i);
			const uint64_t before = issuer_list_generation(&list);
			ck_assert_int_eq(issuer_list_begin(&list, &next, "", i, NULL), 0);
			const uint64_t begun = issuer_list_generation(&list);
			ck_assert_uint_gt(begun, before);
			if ((steps >> (i - 1) & 1) != 0) {
				issuer_list_finish(&list);
				ck_assert_uint_gt(issuer_list_generation(&list), begun);
				n_retired = i;
			}
			char *text = issuer_list_format(&list, "rest\n");
			ck_assert_int_eq(issuer_list_parse(text, &list, NULL), 0);
			memory_free(text);
			ck_assert_uint_eq(list.n_departed, i);
			for (unsigned k = 0; k <= i; k++)
				ck_assert_int_eq(status_of(&list, issuer_of((char)('0' + k), 100 + k), 1) == ISSUER_RETIRED,
				                 k < n_retired);
		}
	}
}
END_TEST

START_TEST(a_damaged_list_is_refused_and_never_taken_for_none)
{
	static const char *const texts[] = {
		"# ananta-issuer \n",
		"# ananta-issuer - 5 0\n",
		"# ananta-issuer 12 5 0\n",
		"# ananta-issuer " PRINT("1") " 5\n",
		"# ananta-issuer " PRINT("1") " 0 0\n",
		"# ananta-outgoing - 0 -\n",
		"# ananta-issuer " PRINT("1") " 5 0\n# ananta-outgoing - 0\n",
	};
	struct issuer_list list;
	for (size_t i = 0; i < sizeof texts / sizeof *texts; i++)
		ck_assert_msg(issuer_list_parse(texts[i], &list, NULL) == ERR_INVALID, "%s", texts[i]);
	ck_assert_int_eq(issuer_list_parse("text\r\n# ananta-issuer " PRINT("1") " 5 0\r\n", &list, NULL), 0);
	ck_assert_uint_eq(list.current.from_s, 5);
}
END_TEST

// ---- handshakes ----

static struct pki_pair create_issuer(uint64_t age_s)
{
	const uint64_t now_s = (uint64_t)time(NULL);
	struct pki_pair issuer;
	const struct pki_validity validity = { now_s - age_s, now_s + 3600 };
	ck_assert_int_eq(pki_create_intermediate(test_authority(), "issuer", &validity, &issuer, NULL), 0);
	return issuer;
}

static struct tls_session *open_side(const struct pki_pair *issuer, const char *name, const char *authorities,
                                     bool is_server)
{
	const uint64_t now_s = (uint64_t)time(NULL);
	const struct pki_validity validity = { now_s - 60, now_s + 3600 };
	struct identity who;
	struct pki_pair request;
	struct credentials *c;
	char *chain;
	ck_assert(identity_parse(name, &who, NULL) == 0 && pki_make_request(&request, NULL) == 0);
	ck_assert_int_eq(pki_sign_request(issuer, &who, request.certificate, &validity, &chain, NULL), 0);
	ck_assert_int_eq(credentials_create(&(struct credentials_pem){ authorities, chain, request.key }, &c, NULL), 0);
	struct tls_session *s = tls_session_create(c, is_server);
	credentials_unref(c);
	memory_free(chain);
	pki_pair_fini(&request);
	return s;
}

// Returns the first refusal, and ends both sides.
static struct error shake_hands(struct tls_session *client, struct tls_session *server)
{
	struct tls_session *sides[2] = { client, server };
	struct error err = { 0 };
	ck_assert_int_eq(tls_session_receive(client, NULL, 0, &err), 0);
	for (int i = 0; i < 3 && err.code == 0; i++) {
		size_t n;
		uint8_t *bytes = tls_session_take_output(sides[i % 2], &n);
		(void)!tls_session_receive(sides[!(i % 2)], bytes, n, &err);
		memory_free(bytes);
	}
	ck_assert_int_eq(tls_session_is_ready(client) && tls_session_is_ready(server), err.code == 0);
	tls_session_destroy(client);
	tls_session_destroy(server);
	return err;
}

START_TEST(nodes_refuse_a_manager_or_an_agent_of_a_retired_issuer)
{
	static const char *const pairs[][2] = { { "mux/m", "manager/1" },
		                                    { "agent/a", "manager/1" },
		                                    { "gateway/g", "manager/1" },
		                                    { "manager/2", "manager/1" },
		                                    { "agent/a", "agent/b" } };
	struct pki_pair issuers[2] = { create_issuer(100), create_issuer(200) };
	struct certificate c;
	ck_assert_int_eq(certificate_parse(issuers[0].certificate, &c, NULL), 0);
	struct issuer_list list = { .current.from_s = c.from_s };
	memcpy(list.current.fingerprint, c.fingerprint, sizeof c.fingerprint);
	char *authorities = issuer_list_format(&list, test_authority()->certificate);
	for (size_t i = 0; i < sizeof pairs / sizeof *pairs; i++) {
		const bool is_move = strcmp(pairs[i][1], "agent/b") == 0;
		for (int retired = 0; retired < 2 + is_move; retired++) { // nobody, the server, the client
			struct tls_session *client = open_side(&issuers[retired == 2], pairs[i][0], authorities, false);
			struct tls_session *server = open_side(&issuers[retired == 1], pairs[i][1], authorities, true);
			if (is_move)
				tls_session_expect_agent(client);
			const struct error err = shake_hands(client, server);
			ck_assert_msg(err.code == (retired != 0 ? ERR_DENIED : ERR_OK), "%s, %d: %s", pairs[i][0], retired,
			              err.text);
		}
	}
	memory_free(authorities);
	pki_pair_fini(&issuers[0]);
	pki_pair_fini(&issuers[1]);
}
END_TEST

START_TEST(a_running_program_does_not_adopt_the_certificate_of_another_identity)
{
	char dir[] = "/tmp/ananta-tls-XXXXXX";
	struct credentials *c;
	struct error err = { 0 };
	bool is_new;
	ck_assert_ptr_nonnull(mkdtemp(dir));
	test_pki_write(dir, "manager/1");
	ck_assert_int_eq(credentials_load_for(dir, IDENTITY_MANAGER, "1", &c, &err), 0);
	test_pki_write(dir, "manager/2");
	ck_assert_int_eq(credentials_reload(c, &is_new, &err), ERR_INVALID);
	ck_assert_str_eq(credentials_certificate(c)->identity.name, "1");
	credentials_unref(c);
	test_pki_remove(dir);
}
END_TEST

SUITE_MAIN("issuer list", only_the_named_issuer_the_ca_and_its_later_issuers_are_accepted,
           in_any_order_of_steps_the_generation_rises_and_no_retired_issuer_returns,
           a_damaged_list_is_refused_and_never_taken_for_none, nodes_refuse_a_manager_or_an_agent_of_a_retired_issuer,
           a_running_program_does_not_adopt_the_certificate_of_another_identity)
