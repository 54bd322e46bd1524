// The site that `mux-bench --path site` models: its VIPs and its flows, with all features in use at once.
//
// VIPs are numbered by popularity, which follows Zipf's law, and so do their sizes: from 1,000 DIPs down to 2. Features are dealt by
// coprime periods, so every combination occurs. All of it is computed, so that no table competes with the mux for the cache.
#pragma once

#include "common/model/history.h"
#include "common/model/vip.h"
#include "tests/bench/common/zipf.h"

#define SITE_VIPS 4000
#define SITE_PORTS_PER_DIP 32 // leased, where a VIP has SNAT
#define SITE_OLD_FLOWS 500000 // only flows below this number began before the last change of DIPs

enum site_service {
	SITE_WEB, // TCP 80 and 443, UDP 443
	SITE_TCP, // one port
	SITE_AFFINITY, // one port, with client affinity
	SITE_RANGE, // 10,000 UDP ports
	SITE_WHOLE, // one VM has the address
};

struct site_vip {
	uint32_t rank;
	struct ip_addr addr;
	enum site_service service;
	uint32_t n_dips;
	uint32_t n_new_dips; // the previous generation lacks the last so many
	uint32_t n_prefixes; // that its access lists allow; 0: it has no lists
	uint32_t n_leased_ports;
};

struct site_flow {
	struct site_vip vip;
	struct ip_addr client;
	uint16_t client_port;
	uint16_t port;
	uint8_t protocol;
	bool is_snat_reply;
	bool is_denied;
	bool is_old; // a TCP connection that the previous generation placed
};

struct site_vip site_vip_at(uint32_t rank, uint32_t n_vips);
struct site_flow site_flow_at(const struct zipf *popularity, uint32_t i);
struct ip_addr site_dip(const struct site_vip *v, uint32_t k);

// The caller owns the result.
struct vip_config *site_config_create(const struct site_vip *v);
struct vip_history *site_history_create(const struct site_vip *v, const struct vip_config *config);
