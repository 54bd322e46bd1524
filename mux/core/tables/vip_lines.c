#include "mux/core/tables/vip_lines.h"

#include "common/base/memory.h"

#define LINES_MIN 16u

void vip_lines_insert(struct mux_tables *t, const struct vip_entry *entry)
{
	t->n_entries++;
	for (uint64_t line = vip_line_at(entry->key, t->line_shift);; line = (line + 1) & t->line_mask)
		for (uint32_t i = 0; i < VIP_LINE_ENTRIES; i++)
			if (t->lines[line].entries[i].key == 0) {
				t->lines[line].entries[i] = *entry;
				return;
			}
}

int vip_lines_reserve(struct mux_tables *t, uint32_t n_entries)
{
	struct vip_line *old = t->lines;
	const uint32_t n_old = old == NULL ? 0 : t->line_mask + 1;
	uint32_t n_lines = n_old == 0 ? LINES_MIN : n_old;
	while (n_lines < n_entries * 2)
		n_lines *= 2;
	if (n_lines == n_old)
		return 0;
	struct vip_line *lines = memory_aligned(64, n_lines * sizeof *lines);
	if (lines == NULL)
		return ERR_NO_MEMORY;
	t->lines = lines;
	t->line_mask = n_lines - 1;
	t->line_shift = 32 - (uint32_t)__builtin_ctz(n_lines);
	t->n_entries = 0;
	for (uint32_t i = 0; i < n_old * VIP_LINE_ENTRIES; i++) {
		const struct vip_entry *e = &old[i / VIP_LINE_ENTRIES].entries[i % VIP_LINE_ENTRIES];
		if (e->key != 0)
			vip_lines_insert(t, e);
	}
	memory_free(old);
	return 0;
}

// ---- removing ----

static bool is_full(const struct vip_line *line)
{
	return line->entries[VIP_LINE_ENTRIES - 1].key != 0;
}

// The line stays filled from its front.
static void take_out(struct vip_line *line, uint32_t i)
{
	for (; i + 1 < VIP_LINE_ENTRIES; i++)
		line->entries[i] = line->entries[i + 1];
	line->entries[i] = (struct vip_entry){ 0 };
}

// Which entry of a line would be found in the earlier one that has a place free: one whose search begins there or before.
// VIP_LINE_ENTRIES: none.
static uint32_t find_movable(const struct mux_tables *t, uint64_t line, uint64_t earlier)
{
	for (uint32_t i = 0; i < VIP_LINE_ENTRIES && t->lines[line].entries[i].key != 0; i++) {
		const uint64_t home = vip_line_at(t->lines[line].entries[i].key, t->line_shift);
		if (((line - home) & t->line_mask) >= ((line - earlier) & t->line_mask))
			return i;
	}
	return VIP_LINE_ENTRIES;
}

// A line that was full is not any more: what searches went past it for moves up into it (Knuth, volume 3, 6.4, algorithm R).
static void close_gap(struct mux_tables *t, uint64_t gap)
{
	for (uint64_t line = (gap + 1) & t->line_mask;; line = (line + 1) & t->line_mask) {
		const bool was_full = is_full(&t->lines[line]);
		const uint32_t i = find_movable(t, line, gap);
		if (i < VIP_LINE_ENTRIES) {
			t->lines[gap].entries[VIP_LINE_ENTRIES - 1] = t->lines[line].entries[i];
			take_out(&t->lines[line], i);
			gap = line;
		}
		if (!was_full)
			return;
	}
}

void vip_lines_remove(struct mux_tables *t, uint64_t key)
{
	uint64_t line = vip_line_at(key, t->line_shift);
	const struct vip_entry *e = vip_line_lookup(&t->lines[line], key);
	while (e == NULL) {
		line = (line + 1) & t->line_mask;
		e = vip_line_lookup(&t->lines[line], key);
	}
	const bool was_full = is_full(&t->lines[line]);
	take_out(&t->lines[line], (uint32_t)(e - t->lines[line].entries));
	t->n_entries--;
	if (was_full)
		close_gap(t, line);
}
