// Any marks and trailers between two hosts that balance by load, whose views of the endpoint differ. No packet may
// circle, and the meters must stay true.
#include "common/base/check.h"
#include "hostagent/core/chain/mark.h"
#include "tests/fuzz/reached.h"
#include "tests/unit/hostagent/balanced_site.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

struct step {
	uint8_t kind;
	uint8_t port;
	uint8_t flags;
	uint8_t n_trailer; // bytes
	uint8_t mark[2];
	uint8_t trailer[10];
};

static struct balanced_site site;

static void send_marked(const struct step *s, char vm)
{
	const struct test_frame inner = balanced_segment(&site, 1024 + s->port % 16, s->flags);
	struct test_frame f = fixture_encapsulate("10.0.0.31", balanced_dip(&site, vm), &inner);
	struct ip4_header *outer = (struct ip4_header *)(test_data(&f) + ETH_BYTES);
	const uint32_t n = s->n_trailer % (sizeof s->trailer + 1);
	memcpy(test_data(&f) + f.len, s->trailer, n);
	f.len += n;
	outer->total_length = be16_from((uint16_t)(f.len - ETH_BYTES));
	outer->id = load16(s->mark);
	test_fix_checksums(&f);
	(void)balanced_arrives(&site, vm, f);
}

// Only one of the hosts hears of the change, which may bring limits.
static void change_one(const struct step *s)
{
	static const char *const histories[] = { "AC", "AC,BC", "BC,ABC", "ABC,A9C", "AC,AB", "AC,C", "AB,AC9" };
	site.max_connections = s->n_trailer % 4;
	site.max_client_connections = s->n_trailer / 4 % 4;
	balanced_configure_host(&site, s->port % 2, histories[s->flags % (sizeof histories / sizeof *histories)]);
}

static void take_step(const struct step *s)
{
	const char vm = (char)('A' + s->kind / 8 % 3);
	switch (s->kind % 8) {
	case 0: change_one(s); break;
	case 1: balanced_wait(&site, s->port * 50000ull); break;
	case 2: (void)balanced_vm_sends(&site, vm, 1024 + s->port % 16, s->flags); break;
	case 3: (void)balanced_client_sends(&site, 1024 + s->port % 16, TCP_SYN); break;
	case 4: (void)balanced_client_sends(&site, 1024 + s->port % 16, TCP_ACK); break;
	default: send_marked(s, vm); break;
	}
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct step s;
	balanced_init(&site, false, 64);
	balanced_configure(&site, "AC");
	for (; size >= sizeof s; data += sizeof s, size -= sizeof s) {
		memcpy(&s, data, sizeof s);
		take_step(&s);
	}
	if (site.hosts[0].agent.counters.balance_forwarded > 0)
		REACHED("a packet of a passed connection");
	balanced_fini(&site);
	return 0;
}
