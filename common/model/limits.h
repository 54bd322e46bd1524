// The limits of a configuration. What is beyond is refused with ERR_LIMIT or ERR_INVALID; the old configuration stands.
#pragma once

#define LIMIT_VIPS 50000
#define LIMIT_ENDPOINTS_PER_VIP 256
#define LIMIT_RANGES_PER_VIP 16 // endpoints with a range of ports: muxes compare a packet with each
#define LIMIT_DIPS_PER_ENDPOINT 4096
#define LIMIT_SNAT_DIPS_PER_VIP 4096
#define LIMIT_DIPS_PER_VIP 8192 // all endpoints and snat together: one VIP must fit into one message of 1 MiB
#define LIMIT_WEIGHT 1000
#define LIMIT_PRIORITY 32
#define LIMIT_INSTANCES 64 // of one address in an endpoint
#define LIMIT_OWN_PROBES \
	64 // the different probes that the backends of a VIP have for themselves, counted in each endpoint
#define LIMIT_DRAIN_S (30u * 86400)
#define LIMIT_IDLE_MIN_S 10u // of flows
#define LIMIT_IDLE_S (30u * 86400)
#define LIMIT_MUXES 512
#define LIMIT_MANAGERS 9
#define LIMIT_HOSTS 40000
#define LIMIT_VM_PREFIXES 8 // of a host: those that it has joined with, and those that were added
#define LIMIT_DIPS 1000000
#define LIMIT_LEASE_RUNS 4000000 // that are held in a cluster
#define LIMIT_CONFIG_FILE_BYTES (8u << 20)

// The subnets of private networks.
#define SUBNET4_BITS_MIN 16
#define SUBNET4_BITS_MAX 29
#define SUBNET6_BITS 64

// What a DIP may be limited to send.
#define LIMIT_EGRESS_PPS 1000000000ull
#define LIMIT_EGRESS_BPS_MIN 64000ull
#define LIMIT_EGRESS_BPS 1000000000000ull
