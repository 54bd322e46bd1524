// What mux-bench configures: VIPs, endpoints and leased ports by number, in tables made as a mux makes them.
//
// Endpoint e is of VIP e % n_vips, on port 80 + e / n_vips. Where both families are asked for, each VIP has a twin of IPv6.
#pragma once

#include "mux/core/tables/tables.h"
#include "tests/bench/mux/options.h"

#define BENCH_OWN_ADDRESS "10.0.0.31"
#define BENCH_SOURCES "10.0.4.0/28"
#define BENCH_SOURCES6 "2001:db8:4::/124"
#define BENCH_ENDPOINT_PORT 80
#define BENCH_ENDPOINTS_PER_VIP 128 // twice as many where each is there for TCP and for UDP
#define BENCH_FIRST_LEASED_PORT 1024
#define BENCH_LEASED_PORTS_MAX (65536 - BENCH_FIRST_LEASED_PORT)
#define BENCH_WORKERS_MAX 16

struct bench_tables {
	struct addr_handles *handles;
	struct snat_maps snat;
	struct mux_tables *present;
	struct mux_tables *without_history; // of the same VIPs; beside PATH_HISTORY
};

// Ends the program with a sentence.
_Noreturn void bench_die(const char *what);

// The same when there is no memory, else returns it.
void *bench_must(void *p);

void bench_tables_init(struct bench_tables *t, const struct bench_options *o);

struct ip_addr bench_vip(uint32_t i, bool is_ip6);

// 2001:db8:<network>::<i>
struct ip_addr bench_ip6(uint16_t network, uint32_t i);
