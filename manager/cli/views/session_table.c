#include "manager/cli/views/session_table.h"

#include "manager/cli/shell/command.h"
#include "manager/cli/shell/table.h"
#include "common/io/utc.h"

static const char *name_bfd(enum bfd_state state)
{
	switch (state) {
	case BFD_NONE: return "none";
	case BFD_DOWN: return "down";
	case BFD_UP: return "up";
	}
	return "";
}

json_t *session_table_json(const struct node_status *mux)
{
	json_t *list = json_array();
	for (uint32_t i = 0; i < mux->n_sessions; i++) {
		const struct bgp_session *s = &mux->sessions[i];
		json_array_append_new(list,
		                      json_pack("{s:o, s:s, s:b, s:o, s:s, s:s}", "router", json_from_addr(&s->router), "state",
		                                s->state, "up", (int)s->is_up, "since", json_from_time(s->since_ms), "bfd",
		                                name_bfd(s->bfd), "last_error", s->error));
	}
	return list;
}

void session_table_print(const struct node_status *mux)
{
	char text[IP_ADDR_TEXT_BYTES];
	char time[UTC_TEXT_BYTES];
	if (mux->n_sessions == 0)
		return;
	struct table *t = table_create("BGP-ROUTER STATE SINCE BFD LAST-ERROR");
	for (uint32_t i = 0; i < mux->n_sessions; i++) {
		const struct bgp_session *s = &mux->sessions[i];
		table_add(t, ip_addr_format(&s->router, text));
		table_add(t, s->state);
		table_add(t, utc_format(s->since_ms, time));
		table_add(t, name_bfd(s->bfd));
		table_add(t, s->error);
	}
	table_print(t, stdout);
	table_destroy(t);
	printf("\n");
}

const char *session_table_count(const struct node_status *mux, char buf[SESSION_COUNT_BYTES])
{
	uint32_t n_up = 0;
	for (uint32_t i = 0; i < mux->n_sessions; i++)
		n_up += mux->sessions[i].is_up;
	buf[0] = '\0';
	if (mux->n_sessions > 0)
		(void)text_format(buf, SESSION_COUNT_BYTES, "%u/%u", n_up, mux->n_sessions);
	return buf;
}
