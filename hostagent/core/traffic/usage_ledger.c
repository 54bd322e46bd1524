#include "hostagent/core/traffic/usage_ledger.h"

#include <string.h>

#include "common/base/memory.h"
#include "common/model/networks/network.h"

void usage_ledger_fini(struct usage_ledger *l)
{
	memory_free(l->meters);
	memory_free(l->closed.items);
	*l = (struct usage_ledger){};
}

// A power cut can leave the counters' file older than the ledger, if state_dir lies on a disk.
bool usage_meter_read(struct usage_meter *m, struct usage_counts *seen, const struct usage_counts *counters)
{
	struct usage_counts growth;
	for (uint32_t i = 0; i < USAGE_COUNTS; i++)
		growth.all[i] = counters->all[i] > seen->all[i] ? counters->all[i] - seen->all[i] : 0;
	*seen = *counters;
	usage_counts_add(&m->row.counts, &growth);
	usage_counts_add(&m->row.totals, &growth);
	return usage_counts_bytes(&growth) != 0;
}

// ---- Rows ----

static bool has_subject(const struct usage_row *row)
{
	return row->subject.address[0] != '\0';
}

static bool has_traffic(const struct usage_row *row)
{
	return memcmp(&row->counts, &(struct usage_counts){}, sizeof row->counts) != 0;
}

static void keep_closed(struct usage_rows *closed, const struct usage_row *open, struct usage_step *step)
{
	struct usage_row *items = nullptr;
	if (closed->n < USAGE_CLOSED_MAX)
		items = memory_grow(closed->items, closed->n, &closed->capacity, sizeof *items);
	step->must_save = true;
	if (items == nullptr) {
		step->n_lost++;
		return;
	}
	closed->items = items;
	items[closed->n++] = (struct usage_row){ .id = open->id,
		                                     .since_ms = open->since_ms,
		                                     .until_ms = open->until_ms,
		                                     .subject = open->subject,
		                                     .counts = open->counts };
}

static void close_row(struct usage_ledger *l, struct usage_row *row, struct usage_step *step)
{
	if (has_subject(row) && has_traffic(row))
		keep_closed(&l->closed, row, step);
	row->id = hash_mix64(step->next_id++);
	row->since_ms = row->until_ms = step->now_ms;
	row->counts = (struct usage_counts){};
}

// Rows that wait for the managers keep half of the room for the VMs that leave.
static bool is_due(const struct usage_ledger *l, const struct usage_row *row, uint64_t now_ms)
{
	if (row->since_ms / USAGE_DAY_MS != now_ms / USAGE_DAY_MS)
		return l->closed.n < USAGE_CLOSED_MAX / 2;
	const bool is_busy = usage_counts_bytes(&row->counts) >= USAGE_BUSY_BYTES;
	return is_busy && now_ms >= row->since_ms + USAGE_BUSY_MS && l->closed.n < USAGE_REPORT_ROWS;
}

void usage_ledger_close_due(struct usage_ledger *l, struct usage_step *step)
{
	for (struct usage_meter *m = l->meters; m < l->meters + l->n_meters; m++) {
		m->row.until_ms = step->now_ms;
		if (!has_traffic(&m->row))
			m->row.since_ms = step->now_ms;
		else if (has_subject(&m->row) && is_due(l, &m->row, step->now_ms))
			close_row(l, &m->row, step);
	}
}

void usage_ledger_close_all(struct usage_ledger *l, struct usage_step *step)
{
	for (struct usage_meter *m = l->meters; m < l->meters + l->n_meters; m++)
		close_row(l, &m->row, step);
}

void usage_ledger_forget(struct usage_ledger *l, uint32_t n)
{
	l->closed.n -= n;
	memmove(l->closed.items, l->closed.items + n, l->closed.n * sizeof *l->closed.items);
}

// ---- Subjects ----

static const char *find_tenant_of_vips(const struct agent_config *c, const struct store *store, uint16_t port)
{
	const struct port_tenancy *t = &c->tenancy[port];
	if (t->vip_tenants == 0 || t->vip_tenants % t->n_vips != 0)
		return "";
	for (uint32_t i = 0; i < store->vips.n; i++) {
		const char *tenant = store_vip(store, i)->tenant;
		if ((uint32_t)agent_config_hash_name(c, tenant) == t->vip_tenants / t->n_vips)
			return tenant;
	}
	return "";
}

bool usage_find_subject(const struct agent_config *c, const struct store *store, uint16_t port,
                        struct usage_subject *ret_subject)
{
	const struct ip_addr *first = nullptr;
	const char *tenant = "";
	for (int is_ip6 = 0; is_ip6 < 2; is_ip6++) {
		const struct ip_addr *lowest = nullptr;
		for (uint32_t i = c->dips_of_port[port][is_ip6]; i != 0; i = c->dips[i - 1].next_of_port) {
			const struct ip_addr *dip = &c->dips[i - 1].dip;
			if (lowest == nullptr || ip_addr_compare(dip, lowest) < 0)
				lowest = dip;
			if (tenant[0] == '\0')
				tenant = store_owner(store, dip);
		}
		first = first != nullptr ? first : lowest;
	}
	const struct dip_info *info = first != nullptr ? store_lookup_dip(store, first) : nullptr;
	*ret_subject = (struct usage_subject){};
	if (info == nullptr)
		return false;
	const struct agent_network *member_of = c->network_of_port[port];
	const struct network *network = member_of != nullptr ? store_lookup_network(store, &member_of->id) : nullptr;
	if (tenant[0] == '\0')
		tenant = network != nullptr ? network->tenant : find_tenant_of_vips(c, store, port);
	text_copy(ret_subject->tenant, sizeof ret_subject->tenant, tenant);
	text_copy(ret_subject->vm, sizeof ret_subject->vm, port == c->machine_port ? info->host : info->vm);
	if (network != nullptr)
		text_copy(ret_subject->address, sizeof ret_subject->address, NETWORK_DIP_TEXT(network, first, false));
	else
		ip_addr_format(first, ret_subject->address);
	return true;
}

static bool is_same_subject(const struct usage_subject *a, const struct usage_subject *b)
{
	return strcmp(a->address, b->address) == 0 && strcmp(a->tenant, b->tenant) == 0 && strcmp(a->vm, b->vm) == 0;
}

static int add_meters(struct usage_ledger *l, uint32_t n)
{
	struct usage_meter *meters = memory_resize(l->meters, n, sizeof *meters);
	if (meters == nullptr)
		return ERR_NO_MEMORY;
	memset(meters + l->n_meters, 0, (n - l->n_meters) * sizeof *meters);
	l->meters = meters;
	l->n_meters = n;
	return 0;
}

// A VM that has moved here sends before its port has a subject, so that traffic stays in the row.
int usage_ledger_assign(struct usage_ledger *l, uint16_t port, const struct usage_subject *subject,
                        struct usage_step *step)
{
	if (port >= l->n_meters && subject->address[0] == '\0')
		return 0;
	if (port >= l->n_meters && add_meters(l, port + 1u) != 0)
		return ERR_NO_MEMORY;
	struct usage_row *row = &l->meters[port].row;
	if (is_same_subject(&row->subject, subject))
		return 0;
	const struct usage_counts early = has_subject(row) ? (struct usage_counts){} : row->counts;
	close_row(l, row, step);
	row->subject = *subject;
	row->counts = row->totals = early;
	row->is_open = true;
	step->must_save = true;
	return 0;
}

void usage_ledger_renumber(struct usage_ledger *l, uint16_t port, const struct usage_subject *subject)
{
	if (port >= l->n_meters && add_meters(l, port + 1u) != 0)
		return;
	for (struct usage_meter *m = l->meters; m < l->meters + l->n_meters; m++) {
		if (!is_same_subject(&m->row.subject, subject))
			continue;
		const struct usage_row row = m->row;
		m->row = l->meters[port].row;
		l->meters[port].row = row;
		return;
	}
}

// ---- Pages ----

// The open rows come first and the oldest rows last, so a row that closes or is stored meanwhile hides no other.
int usage_ledger_fill_page(const struct usage_ledger *l, uint32_t number, struct traffic_page *page)
{
	const uint64_t n_all = l->n_meters + l->closed.n;
	const uint64_t first = (uint64_t)(number - 1) * USAGE_PAGE_ROWS;
	page->usage = memory_array(USAGE_PAGE_ROWS, sizeof *page->usage);
	if (page->usage == nullptr)
		return ERR_NO_MEMORY;
	for (uint64_t i = first; i < n_all && i < first + USAGE_PAGE_ROWS; i++) {
		const struct usage_row *row = i < l->n_meters ? &l->meters[i].row : &l->closed.items[n_all - 1 - i];
		if (has_subject(row))
			page->usage[page->n_usage++] = *row;
	}
	page->has_more |= first + USAGE_PAGE_ROWS < n_all;
	return 0;
}
