// Runs each test three times. The native build writes a trace, and the two BPF objects must repeat it.
#include "tests/unit/common/bpf/builds.h"

#include <bpf/bpf.h>
#include <errno.h>
#include <linux/if_packet.h>
#include <unistd.h>

#include "common/base/check.h"
#include "common/base/hash.h"
#include "hostagent/bpf/builds.h"
#include "mux/bpf/builds.h"
#include "tests/unit/common/bpf/rig.h"
#include "tests/unit/common/dpdk/netns.h"

// With this flag of Linux 6.11, a frame arrives with the sum of its whole packet (CHECKSUM_COMPLETE), as from a Mellanox
// NIC. The run fails if that sum is wrong afterwards.
enum { TEST_CHECKSUM_COMPLETE = 1 << 2 };

struct outcome {
	int32_t verdict;
	uint32_t len;
	uint64_t hash; // of the frame's bytes
	uint64_t n_carried;
};

static FILE *trace;
static bool wants_compat;
static bool checks_sums;

static struct outcome outcome_of(const struct rig *r, int verdict)
{
	const struct native_frame *f = &r->last;
	return (struct outcome){ verdict, f->skb.len, hash_bytes(f->data, f->skb.len, 0), rig_count_carried(r) };
}

// BPF_PROG_TEST_RUN takes no frame that ends within its IP header.
static bool is_too_short(const struct native_frame *f)
{
	const uint16_t type = be16_to(frame_ether_type(f->data));
	if (type == ETHER_IP6)
		return f->skb.len < ETH_BYTES + IP6_BYTES;
	return type == ETHER_IP4 && f->skb.len < ETH_BYTES + IP4_BYTES;
}

// ---- The native build ----

static int run_and_record(struct rig *r, enum filter_id filter)
{
	if (is_too_short(&r->last))
		return TC_ACT_UNSPEC;
	if (r->last.skb.pkt_type == PACKET_BROADCAST) // the kernel runs the frame on lo, which has no such address
		r->last.skb.pkt_type = PACKET_MULTICAST;
	const struct outcome outcome = outcome_of(r, rig_run_natively(r, filter));
	ck_assert(fwrite(&outcome, sizeof outcome, 1, trace) == 1);
	return outcome.verdict;
}

static void use_native_build(void)
{
	ck_assert_int_eq(fseek(trace, 0, SEEK_SET), 0);
	ck_assert(ftruncate(fileno(trace), 0) == 0);
	rig_build.run = run_and_record;
}

// ---- The kernel ----

static int run_in_kernel(struct rig *r, int program_fd)
{
	char text[512];
	struct native_frame *f = &r->last;
	const struct __sk_buff context = { .gso_size = f->skb.gso_size, .ingress_ifindex = f->skb.ingress_ifindex };
	LIBBPF_OPTS(bpf_test_run_opts, run, .data_in = f->data, .data_size_in = f->skb.len, .data_out = f->data,
	            .data_size_out = f->capacity);
	if (program_fd != r->filter_set.xdp_fd) {
		run.ctx_in = &context;
		run.ctx_size_in = sizeof context;
	}
	if (program_fd == r->filter_set.filters[FILTER_INGRESS].fd && checks_sums)
		run.flags = TEST_CHECKSUM_COMPLETE;
	const int code = bpf_prog_test_run_opts(program_fd, &run);
	if (code == -EBADMSG)
		ck_abort_msg("the filter spoils the NIC's sum of %s", test_format(f->data, f->skb.len, text, sizeof text));
	CHECK(code == 0);
	f->skb.len = run.data_size_out;
	return (int)run.retval;
}

static int run_and_compare(struct rig *r, enum filter_id filter)
{
	char text[512];
	uint8_t in[TEST_FRAME_BYTES];
	struct outcome native;
	const uint32_t n_bytes = r->last.skb.len;
	if (is_too_short(&r->last))
		return TC_ACT_UNSPEC;
	memcpy(in, r->last.data, n_bytes);
	const struct outcome kernel = outcome_of(r, rig_follow_path(r, filter, run_in_kernel));
	ck_assert_msg(fread(&native, sizeof native, 1, trace) == 1, "the native build has had fewer frames");
	if (memcmp(&native, &kernel, sizeof native) != 0)
		ck_abort_msg("filter %d: verdict %d in the kernel and %d natively, with %s bytes, for %s", filter,
		             kernel.verdict, native.verdict, kernel.hash == native.hash ? "the same" : "different",
		             test_format(in, n_bytes, text, sizeof text));
	return kernel.verdict;
}

static bool can_check_sums(int program_fd)
{
	static const uint8_t empty[ETH_BYTES + IP6_BYTES];
	LIBBPF_OPTS(bpf_test_run_opts, run, .data_in = empty, .data_size_in = sizeof empty,
	            .flags = TEST_CHECKSUM_COMPLETE);
	if (bpf_prog_test_run_opts(program_fd, &run) != -EINVAL)
		return true;
	(void)fputs("this kernel is older than Linux 6.11, so the sums of NICs are not checked\n", stderr);
	return false;
}

static void load_into_kernel(struct rig *r, enum native_role role, const struct shared_settings *settings)
{
	static const char refused[] = "no object";
	struct error err = { 0 };
	struct filter_builds builds = role == NATIVE_MUX ? mux_filters : agent_filters;
	if (wants_compat)
		builds.usual = (struct filter_build){ refused, sizeof refused };
	ck_assert_msg(filter_set_init(&r->filter_set, &builds, settings, RIG_FLOWS, &err) == 0, "%s", err.text);
	ck_assert_int_eq(r->filter_set.cache_refusal, 0);
	ck_assert(r->filter_set.is_compat == wants_compat);
	checks_sums = can_check_sums(r->filter_set.filters[FILTER_INGRESS].fd);
}

static void use_usual_object(void)
{
	ck_assert_int_eq(fseek(trace, 0, SEEK_SET), 0);
	rig_build = (struct rig_build){ load_into_kernel, run_and_compare };
}

static void use_compat_object(void)
{
	use_usual_object();
	wants_compat = true;
}

// ---- The suite ----

static void end_trace(void)
{
	ck_assert(fflush(trace) == 0);
	ck_assert_msg(ftell(trace) > 0 && fgetc(trace) == EOF, "the native build has had more frames, or none");
}

int builds_run_suite(const char *name, const TTest *const *tests, size_t n)
{
	static const SFun builds[] = { use_native_build, use_usual_object, use_compat_object };
	char seed[16];
	if (!netns_enter())
		return SKIPPED_EXIT;
	trace = tmpfile();
	if (trace == NULL || !text_format(seed, sizeof seed, "%u", test_seed()))
		return EXIT_FAILURE;
	setenv("ANANTA_TEST_SEED", seed, 1);
	Suite *suite = suite_create(name);
	for (size_t i = 0; i < n; i++) {
		for (size_t k = 0; k < sizeof builds / sizeof *builds; k++) {
			TCase *tcase = tcase_create(tests[i]->name);
			tcase_set_timeout(tcase, 120);
			tcase_add_checked_fixture(tcase, builds[k], end_trace);
			tcase_add_test(tcase, tests[i]);
			suite_add_tcase(suite, tcase);
		}
	}
	SRunner *runner = srunner_create(suite);
	srunner_set_fork_status(runner, CK_FORK); // each run must begin with the same variables
	srunner_run_all(runner, CK_ENV);
	const int n_failed = srunner_ntests_failed(runner);
	srunner_free(runner);
	(void)fclose(trace);
	return n_failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
