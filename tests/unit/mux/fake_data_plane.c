#include "tests/unit/mux/fake_data_plane.h"

#include <check.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

struct fake_data_plane fake;

void fake_note(const char *format, ...)
{
	size_t n = strlen(fake.events);
	va_list arguments;
	va_start(arguments, format);
	vsnprintf(fake.events + n, sizeof fake.events - n, format, arguments);
	va_end(arguments);
}

be32 fake_lessee(be32 vip, uint16_t port)
{
	const struct vip_entry *e = fake.tables == NULL ? NULL : vip_lookup(fake.tables, addr_ref_of_ip4(vip), 0, 0);
	return e == NULL || e->snat == NULL ? 0 : addr_ref_ip4(snat_map_lookup(e->snat, port));
}

const struct mux_tables *workers_publish(struct workers *w, const struct mux_tables *tables)
{
	const struct mux_tables *before = fake.tables;
	fake.tables = tables;
	fake_note("publish, ");
	return before;
}

void workers_set_captures(struct workers *w, struct capture_tap *const *taps)
{
}

void workers_review_cache(struct workers *w, const struct tables_update *update)
{
}

void workers_review_leases(struct workers *w)
{
}

struct port_io_counters workers_read_uplink(struct workers *w)
{
	return (struct port_io_counters){ .rx_missed = fake.rx_missed };
}

static void remove_vip(const struct ip_addr *vip)
{
	uint32_t i = 0;
	while (i < fake.n_vips && !ip_addr_equal(&fake.vips[i].vip, vip))
		i++;
	ck_assert_uint_lt(i, fake.n_vips);
	fake.vips[i] = fake.vips[--fake.n_vips];
}

int routes_change(struct routes *r, const struct routed_change *change, struct error *err)
{
	if (fake.routes_fail)
		return error_set(err, ERR_IO, "the kernel does not want to");
	for (uint32_t i = 0; i < change->n_before; i++)
		remove_vip(&change->before[i].vip);
	ck_assert_uint_le(fake.n_vips + change->n_after, FAKE_VIPS_MAX);
	for (uint32_t i = 0; i < change->n_after; i++) {
		fake.vips[fake.n_vips++] = change->after[i];
		if (ip_addr_to_v4(&change->after[i].vip) == fake.watched_vip)
			fake.lessee_when_announced = fake_lessee(fake.watched_vip, fake.watched_port);
	}
	if (change->n_after > fake.n_written_max)
		fake.n_written_max = change->n_after;
	r->counts.n_announced = fake.n_vips;
	fake.protocol = change->protocol;
	fake_note(fake.protocol == ROUTES_PROTOCOL_SERVING ? "announce %u, " : "drain %u, ", fake.n_vips);
	return 0;
}

int routes_set(struct routes *r, const struct routed_vip *vips, uint32_t n_vips, uint8_t protocol, struct error *err)
{
	if (!fake.routes_fail)
		fake.n_vips = 0;
	return routes_change(r, &(struct routed_change){ .n_after = n_vips, .after = vips, .protocol = protocol }, err);
}

void routes_fini(struct routes *r)
{
	fake.n_vips = r->counts.n_announced = 0;
	fake_note("withdraw, ");
}
