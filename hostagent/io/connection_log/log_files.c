#include "hostagent/io/connection_log/log_files.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "common/base/counter.h"
#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/io/os/log.h"
#include "common/io/os/utc.h"
#include "common/model/value_text.h"

constexpr size_t LINE_BYTES = 1536; // more than the longest names and addresses need
constexpr size_t TEXT_BYTES = 128 << 10; // of one write
constexpr uint64_t PRUNE_S = 600;

struct batch {
	struct log_line lines[LOG_QUEUE_LINES];
	const struct log_line *sorted[LOG_QUEUE_LINES];
	char text[TEXT_BYTES];
};

void log_files_init(struct log_files *f, const struct log_files_config *config)
{
	*f = (struct log_files){ .config = *config,
		                     .set = { .dir = f->dir,
		                              .name = "connections",
		                              .max_bytes = (uint64_t)config->max_mb << 20,
		                              .max_age_s = config->max_days * 86400ull } };
	text_format(f->dir, sizeof f->dir, "%s/connections", config->dir);
}

void log_files_fini(struct log_files *f)
{
	series_set_fini(&f->set);
}

// ---- Lines ----

// These append a member to the object at `at`, and return its new end. An empty text and the number 0 become null.
// The managers accept no name with a character that JSON would have to escape.
static char *put_text(char *at, const char *key, const char *text)
{
	at = stpcpy(stpcpy(stpcpy(at, ",\""), key), "\":");
	return text[0] != '\0' ? stpcpy(stpcpy(stpcpy(at, "\""), text), "\"") : stpcpy(at, "null");
}

static char *put_number(char *at, const char *key, uint64_t number)
{
	char digits[24] = "null";
	if (number != 0)
		text_format(digits, sizeof digits, "%" PRIu64, number);
	return stpcpy(stpcpy(stpcpy(stpcpy(at, ",\""), key), "\":"), digits);
}

// Addresses in a private network appear as its members know them.
static char *put_addr(char *at, const char *key, const struct log_names *names, struct ip_addr addr)
{
	if (ip_addr_is_unspecified(&addr))
		return put_text(at, key, "");
	(void)prefix_swap_address(&names->to_vm, addr.bytes);
	return put_text(at, key, IP_ADDR_TEXT(&addr));
}

static char *put_protocol(char *at, uint8_t protocol)
{
	if (ip_protocol_is_icmp(protocol))
		return put_text(at, "protocol", protocol == IP_PROTO_ICMP ? "icmp" : "icmp6");
	if (protocol == IP_PROTO_TCP || protocol == IP_PROTO_UDP)
		return put_text(at, "protocol", protocol_name(protocol));
	char digits[4];
	text_format(digits, sizeof digits, "%u", protocol);
	return put_text(at, "protocol", digits);
}

static char *put_head(char *at, const struct log_files *f, const char *event, const char *tenant, uint64_t wall_us)
{
	at = stpcpy(stpcpy(stpcpy(at, "{\"time\":\""), utc_format(wall_us / 1000, (char[UTC_TEXT_BYTES]){})), "\"");
	at = put_text(at, "event", event);
	at = put_text(at, "host", f->config.host);
	return put_text(at, "tenant", tenant);
}

static char *put_line(char *at, const struct log_files *f, const struct log_line *l, struct log_clock clock)
{
	static const char *const events[] = { [LOG_BEGIN] = "begin", [LOG_END] = "end", [LOG_REFUSED] = "refused" };
	const struct log_names *names = &l->subject->names;
	at = put_head(at, f, events[l->event], names->tenant, clock.wall_us + l->time.us - clock.now.us);
	at = put_text(at, "vm", names->vm);
	at = put_text(at, "network", names->network);
	at = put_text(at, "vip_name", names->vip_name);
	at = put_text(at, "reason", l->reason);
	at = put_protocol(at, l->protocol);
	at = put_text(at, "direction", l->is_outbound ? "outbound" : "inbound");
	at = put_addr(at, "remote", names, l->remote);
	at = put_number(at, "remote_port", l->remote_port);
	at = put_addr(at, "vip", names, l->vip);
	at = put_number(at, "vip_port", l->vip_port);
	at = put_addr(at, "dip", names, l->dip);
	at = put_number(at, "dip_port", l->dip_port);
	at = put_number(at, "remote_port_at_vm", l->remote_port_at_vm);
	return stpcpy(at, l->as_is ? ",\"as_is\":true}\n" : ",\"as_is\":false}\n");
}

// ---- Files ----

static bool append_text(struct log_files *f, const struct log_tenant *t, const char *text, const char *end,
                        struct log_clock clock)
{
	const uint64_t now_s = clock.wall_us / 1000000;
	struct error err = { .text = "out of memory" };
	(void)mkdir(f->config.dir, 0750);
	struct series_share *share = series_set_open(&f->set, now_s) == 0 ? series_set_share(&f->set, t->name) : nullptr;
	const bool is_written =
		share != nullptr && series_set_append(&f->set, share, text, (size_t)(end - text), false, now_s, &err) == 0;
	if (!is_written && !f->is_failing)
		log_warn("connection-log-not-written", "text=\"%s\"", err.text);
	f->is_failing = !is_written;
	return is_written;
}

static void count_lost(struct log_files *f, struct log_tenant *t, uint64_t n)
{
	t->n_unreported += n;
	counter_add(&f->n_lost, n);
}

// Sorts by tenant, and keeps the order of each tenant's lines.
static int compare_lines(const void *a, const void *b)
{
	const struct log_line *x = *(const struct log_line *const *)a;
	const struct log_line *y = *(const struct log_line *const *)b;
	const int order = strcmp(x->subject->tenant->name, y->subject->tenant->name);
	return order != 0 ? order : (x > y) - (x < y);
}

void log_files_write(struct log_files *f, struct log_queue *q, struct log_clock clock)
{
	SCOPED_MEMORY struct batch *b = !log_queue_is_empty(q) ? memory_resize(nullptr, 1, sizeof *b) : nullptr;
	if (b == nullptr) // without memory the queue fills up, and counts what it leaves out
		return;
	const uint32_t n = log_queue_take(q, b->lines);
	for (uint32_t i = 0; i < n; i++)
		b->sorted[i] = &b->lines[i];
	qsort(b->sorted, n, sizeof *b->sorted, compare_lines);
	for (uint32_t first = 0, i = 0; first < n; first = i) {
		struct log_tenant *t = b->sorted[first]->subject->tenant;
		char *at = b->text;
		while (i < n && b->sorted[i]->subject->tenant == t && at <= b->text + TEXT_BYTES - LINE_BYTES)
			at = put_line(at, f, b->sorted[i++], clock);
		if (append_text(f, t, b->text, at, clock))
			counter_add(&f->n_written, i - first);
		else
			count_lost(f, t, i - first);
	}
	for (uint32_t i = 0; i < n; i++)
		log_subject_unref(b->lines[i].subject);
}

void log_files_poll(struct log_files *f, struct log_tenant *tenants, struct log_clock clock)
{
	for (struct log_tenant *t = tenants; t != nullptr; t = t->next) {
		count_lost(f, t, atomic_exchange_explicit(&t->n_dropped, 0, memory_order_relaxed));
		if (t->n_unreported == 0)
			continue;
		char text[LINE_BYTES];
		char *at = put_number(put_head(text, f, "lost", t->name, clock.wall_us), "lines", t->n_unreported);
		if (append_text(f, t, text, stpcpy(at, "}\n"), clock))
			t->n_unreported = 0;
	}
	const uint64_t now_s = clock.wall_us / 1000000;
	if (now_s - f->pruned_s >= PRUNE_S && series_set_open(&f->set, now_s) == 0) {
		series_set_prune(&f->set, now_s);
		f->pruned_s = now_s;
	}
}
