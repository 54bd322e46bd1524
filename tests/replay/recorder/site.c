#include "tests/replay/recorder/site.h"

#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/check.h"
#include "common/model/schema.h"
#include "common/wire/changes.h"
#include "tests/unit/manager/objects.h"

enum { TEXT_BYTES = 1024, BACKUP_PART_BYTES = 4096 };

struct site *site_create(const char *name_format, ...)
{
	struct site *s = memory_array(1, sizeof *s);
	va_list args;
	va_start(args);
	CHECK(text_vformat(s->name, sizeof s->name, name_format, args));
	va_end(args);
	s->log = fopen(s->name, "wbx");
	s->now_ms = TEST_TIME_MS;
	CHECK(s->log != nullptr && machine_init(&s->machine, SCHEMA_KNOWN) == 0);
	return s;
}

void site_destroy(struct site *s)
{
	s->skips_digests = false;
	site_restart(s, STEP_RESTART);
	site_abandon(s);
}

void site_abandon(struct site *s)
{
	CHECK(fclose(s->log) == 0);
	machine_fini(&s->machine);
	memory_free(s);
}

// Runs a step, writes it to the log, and frees its bytes. `summary` describes it in the trace.
static int record_step(struct site *s, struct step step, const char *summary)
{
	struct error err;
	step.has_digests = !s->skips_digests;
	step.outcome = step_run(&step, ++s->index, &s->machine, &err);
	const int code = step.outcome.code;
	CHECK(code != ERR_NO_MEMORY && code != ERR_MALFORMED && code != ERR_VERSION); // a manager would exit
	step_write(&step, s->log);
	memory_free(step.bytes);
	if (getenv("ANANTA_REPLAY_TRACE") != nullptr)
		printf("%s %llu schema %u: %s -> %s %s\n", s->name, (unsigned long long)s->index, site_schema(s), summary,
		       error_code_name(code), err.text);
	return code;
}

static void draft_text(struct site *s, const char *format, va_list args)
{
	char text[TEXT_BYTES];
	CHECK(text_vformat(text, sizeof text, format, args));
	struct state_command more = command_of(0, text);
	CHECK(change_list_append_all(&s->draft.changes, &more.changes) == 0);
	for (uint32_t i = 0; i < more.ops.n; i++)
		CHECK(snat_op_list_append(&s->draft.ops, &more.ops.items[i]) == 0);
	for (uint32_t i = 0; i < more.events.n; i++)
		CHECK(event_list_append(&s->draft.events, &more.events.items[i]) == 0);
	const struct command_terms *terms = &more.terms;
	if (terms->schema != 0 || terms->since_version != 0 || terms->expects.n > 0 || terms->stage.id != 0) {
		command_terms_fini(&s->draft.terms);
		s->draft.terms = more.terms;
		more.terms = (struct command_terms){};
	}
	state_command_fini(&more);
}

void site_draft(struct site *s, const char *format, ...)
{
	va_list args;
	va_start(args);
	draft_text(s, format, args);
	va_end(args);
}

void site_add(struct site *s, struct change c)
{
	CHECK(change_list_append(&s->draft.changes, &c) == 0);
}

struct change *site_last(struct site *s)
{
	return &s->draft.changes.items[s->draft.changes.n - 1];
}

static void summarise(const struct state_command *command, char buf[TEXT_BYTES])
{
	char addr[IP_ADDR_TEXT_BYTES];
	text_format(buf, TEXT_BYTES, "[%s] %u operations", command->author, command->ops.n);
	for (uint32_t i = 0; i < command->changes.n; i++) {
		const struct change *c = &command->changes.items[i];
		const size_t used = strlen(buf);
		text_format(buf + used, TEXT_BYTES - used, ", %s%s %s %s", c->is_delete ? "-" : "",
		            object_type_of(c->key.kind)->name,
		            ip_addr_is_unspecified(&c->key.addr) ? "" : ip_addr_format(&c->key.addr, addr), c->key.name);
	}
}

int site_submit(struct site *s, const char *author)
{
	char summary[TEXT_BYTES];
	struct step step = { .kind = site_schema(s) == 1 ? STEP_UNMARKED_ENTRY : STEP_ENTRY };
	struct error err = {};
	size_t n;
	s->draft.time_ms = s->now_ms += 1000;
	CHECK(text_copy(s->draft.author, sizeof s->draft.author, author));
	CHECK(command_encode(&s->draft, &step.bytes, &n) == 0);
	step.n_bytes = (uint32_t)n;
	summarise(&s->draft, summary);
	state_command_fini(&s->draft);
	s->draft = (struct state_command){};
	if (machine_callbacks(&s->machine).check_command(step.bytes, n, &err, &s->machine) == 0)
		return record_step(s, step, summary);
	if (getenv("ANANTA_REPLAY_TRACE") != nullptr)
		printf("%s: %s -> not proposed: %s\n", s->name, summary, err.text);
	memory_free(step.bytes);
	return err.code;
}

int site_say(struct site *s, const char *author, const char *format, ...)
{
	va_list args;
	va_start(args);
	draft_text(s, format, args);
	va_end(args);
	return site_submit(s, author);
}

int site_put(struct site *s, const char *author, struct change c)
{
	site_add(s, c);
	return site_submit(s, author);
}

void site_raise(struct site *s, uint32_t schema)
{
	CHECK(site_say(s, OPERATOR, "schema %u", schema) == 0);
}

void site_restart(struct site *s, enum step_kind kind)
{
	size_t n = 0;
	uint8_t *snapshot = kind == STEP_INSTALL ? take_snapshot(&s->machine, &n) : nullptr;
	CHECK(record_step(s, (struct step){ .kind = kind, .n_bytes = (uint32_t)n, .bytes = snapshot }, "restart") == 0);
}

void site_put_unreadable(struct site *s)
{
	static const uint8_t field_zero[] = { 5, 1, 2, 3, 4 };
	const struct step step = { .kind = STEP_UNMARKED_ENTRY,
		                       .n_bytes = sizeof field_zero,
		                       .bytes = memory_copy(field_zero, sizeof field_zero) };
	record_step(s, step, "unreadable");
}

void site_restore(struct site *s, struct site *source)
{
	struct state_snapshot backup;
	uint8_t *bytes;
	size_t n;
	CHECK(cluster_state_get_snapshot(&source->machine.state, &backup) == 0);
	CHECK(snapshot_encode(&backup, &bytes, &n) == 0);
	state_snapshot_fini(&backup);
	s->now_ms = source->now_ms + 60000;
	for (size_t at = 0; at < n; at += BACKUP_PART_BYTES) {
		const bool is_last = n - at <= BACKUP_PART_BYTES;
		const size_t n_part = is_last ? n - at : BACKUP_PART_BYTES;
		s->draft.restore = (struct state_part){ .id = 77,
			                                    .part = (uint32_t)(at / BACKUP_PART_BYTES),
			                                    .is_last = is_last,
			                                    .n_bytes = n_part,
			                                    .bytes = memory_copy(bytes + at, n_part) };
		site_submit(s, OPERATOR);
		if (at == 0)
			site_restart(s, STEP_RESTART); // a snapshot holds the parts that have arrived
	}
	memory_free(bytes);
}
