#include "common/wire/pb_model.h"

#include <string.h>

#include "common/base/hash.h"
#include "common/base/memory.h"

// Leases as columns, with a dictionary of addresses.

struct dictionary {
	Ananta__Leases *pb;
	uint32_t mask;
	uint32_t *slots; // index + 1 of an address; 0: free
};

static bool dictionary_init(struct dictionary *d, struct arena *a, Ananta__Leases *pb, uint32_t n_leases)
{
	uint32_t n_slots = 8;
	while (n_slots < n_leases * 4)
		n_slots *= 2;
	d->pb = pb;
	d->mask = n_slots - 1;
	d->slots = arena_array(a, n_slots, sizeof *d->slots);
	pb->addresses = arena_array(a, (size_t)n_leases * 2, sizeof *pb->addresses);
	return d->slots != NULL && pb->addresses != NULL;
}

static bool has_addr(const ProtobufCBinaryData *pb, const struct ip_addr *addr)
{
	ProtobufCBinaryData other = pb_from_addr(addr);
	return pb->len == other.len && memcmp(pb->data, other.data, other.len) == 0;
}

static uint32_t dictionary_index(struct dictionary *d, const struct ip_addr *addr)
{
	uint32_t i = (uint32_t)hash_bytes(addr->bytes, sizeof addr->bytes, 0) & d->mask;
	for (; d->slots[i] != 0; i = (i + 1) & d->mask)
		if (has_addr(&d->pb->addresses[d->slots[i] - 1], addr))
			return d->slots[i] - 1;
	d->pb->addresses[d->pb->n_addresses++] = pb_from_addr(addr);
	d->slots[i] = (uint32_t)d->pb->n_addresses;
	return d->slots[i] - 1;
}

static bool allocate_columns(struct arena *a, Ananta__Leases *pb, uint32_t n)
{
	pb->n_vip = pb->n_dip = pb->n_first_port = pb->n_n_ports = pb->n_epoch = pb->n_granted_ms = pb->n_ended_ms = n;
	pb->vip = arena_array(a, n, sizeof *pb->vip);
	pb->dip = arena_array(a, n, sizeof *pb->dip);
	pb->first_port = arena_array(a, n, sizeof *pb->first_port);
	pb->n_ports = arena_array(a, n, sizeof *pb->n_ports);
	pb->more_ranges = arena_array(a, n, sizeof *pb->more_ranges);
	pb->epoch = arena_array(a, n, sizeof *pb->epoch);
	pb->granted_ms = arena_array(a, n, sizeof *pb->granted_ms);
	pb->ended_ms = arena_array(a, n, sizeof *pb->ended_ms);
	return pb->vip != NULL && pb->dip != NULL && pb->first_port != NULL && pb->n_ports != NULL && pb->epoch != NULL &&
	       pb->granted_ms != NULL && pb->ended_ms != NULL && pb->more_ranges != NULL;
}

Ananta__Leases *pb_from_leases(struct arena *a, const struct lease_list *leases)
{
	struct dictionary d;
	Ananta__Leases *pb = arena_array(a, 1, sizeof *pb);
	if (pb == NULL)
		return NULL;
	ananta__leases__init(pb);
	if (!allocate_columns(a, pb, leases->n) || !dictionary_init(&d, a, pb, leases->n))
		return NULL;
	for (uint32_t i = 0; i < leases->n; i++) {
		const struct lease *l = &leases->items[i];
		pb->vip[i] = ip_addr_is_unspecified(&l->vip) ? UINT32_MAX : dictionary_index(&d, &l->vip);
		pb->dip[i] = ip_addr_is_unspecified(&l->dip) ? UINT32_MAX : dictionary_index(&d, &l->dip);
		pb->first_port[i] = l->first_port;
		pb->n_ports[i] = l->n_ports;
		pb->epoch[i] = l->epoch;
		pb->granted_ms[i] = l->granted_ms;
		pb->ended_ms[i] = l->ended_ms;
		pb->more_ranges[i] = l->n_more;
		if (l->n_more > 0)
			pb->n_more_ranges = leases->n;
	}
	return pb;
}

static int addr_at(const Ananta__Leases *pb, uint32_t idx, struct ip_addr *ret_addr, struct error *err)
{
	if (idx == UINT32_MAX) {
		*ret_addr = (struct ip_addr){ { 0 } };
		return 0;
	}
	if (idx >= pb->n_addresses)
		return error_set(err, ERR_MALFORMED, "a lease whose address is missing");
	return pb_to_addr(&pb->addresses[idx], ret_addr, err);
}

static int pb_to_lease(const Ananta__Leases *pb, uint32_t i, struct lease *ret_lease, struct error *err)
{
	const uint32_t n_more = pb->n_more_ranges > 0 ? pb->more_ranges[i] : 0;
	struct lease l = {
		.first_port = (uint16_t)pb->first_port[i],
		.n_ports = (uint16_t)pb->n_ports[i],
		.epoch = pb->epoch[i],
		.granted_ms = pb->granted_ms[i],
		.ended_ms = pb->ended_ms[i],
		.n_more = (uint16_t)n_more,
	};
	if ((pb->first_port[i] | pb->n_ports[i] | n_more) > UINT16_MAX || !lease_is_valid(&l))
		return error_set(err, ERR_MALFORMED, "an invalid lease of %u ports from %u", pb->n_ports[i], pb->first_port[i]);
	int code = addr_at(pb, pb->vip[i], &l.vip, err);
	if (code == 0)
		code = addr_at(pb, pb->dip[i], &l.dip, err);
	if (code == 0)
		*ret_lease = l;
	return code;
}

int pb_to_leases(const Ananta__Leases *pb, struct lease_list *ret_leases, struct error *err)
{
	struct lease_list list = { 0 };
	size_t n = pb == NULL ? 0 : pb->n_vip;
	if (n > 0 && (pb->n_dip != n || pb->n_first_port != n || pb->n_n_ports != n || pb->n_epoch != n ||
	              pb->n_granted_ms != n || pb->n_ended_ms != n || (pb->n_more_ranges != 0 && pb->n_more_ranges != n)))
		return error_set(err, ERR_MALFORMED, "leases whose columns differ in length");
	int code = 0;
	for (uint32_t i = 0; code == 0 && i < n; i++) {
		struct lease l;
		code = pb_to_lease(pb, i, &l, err);
		if (code == 0 && lease_list_append(&list, &l) != 0)
			code = error_set(err, ERR_NO_MEMORY, "out of memory");
	}
	if (code != 0) {
		lease_list_fini(&list);
		return code;
	}
	*ret_leases = list;
	return 0;
}
