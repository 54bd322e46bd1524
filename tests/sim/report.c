#include <string.h>

#include "tests/sim/sim.h"

static const char *const cause_names[] = {
#define X(name, text) [CAUSE_##name] = text,
	CAUSES(X)
#undef X
};

static const char *const violation_names[] = {
#define X(name, text) [VIOLATION_##name] = text,
	VIOLATIONS(X)
#undef X
};

uint64_t report_broken(const struct sim *s)
{
	uint64_t n = 0;
	for (uint32_t i = 0; i < CAUSE_COUNT; i++)
		n += s->stats.broken[i];
	return n;
}

uint64_t report_violations(const struct sim *s)
{
	uint64_t n = 0;
	for (uint32_t i = 0; i < VIOLATION_COUNT; i++)
		n += s->stats.violations[i];
	return n;
}

#define COUNTS(X)                                                                             \
	X(opened, "connections that were opened")                                                 \
	X(finished, "of them: ended as they should")                                              \
	X(died_with_vm, "died with their VM's host: nobody's fault here")                         \
	X(stood_in, "connections that began at a stand-in")                                       \
	X(left_avoided_vm, "UDP flows that left a VM which a mux avoided")                        \
	X(ports_reused, "further connections from the port of one that had just finished")        \
	X(came_again, "clients that lost their VM and came again from the same port")             \
	X(broken_beyond_history, "of the broken ones: their VM was in no owner history any more") \
	X(explained, "packets about which muxes and agents were asked before they went")          \
	X(moved, "connections for which a mux came to choose another DIP while they lived")       \
	X(detours, "packets that an agent sent on to another DIP")                                \
	X(detours_moved, "of them: of connections that moved")                                    \
	X(hops, "hops that these took")                                                           \
	X(adopted, "flows that agents adopted in the middle of a connection")                     \
	X(chain_adopted, "of them: at the end of a chain")                                        \
	X(offered, "new connections that a busy DIP offered to another host")                     \
	X(passed, "new connections that a candidate took")                                        \
	X(offers_unanswered, "repeated SYNs that stayed, because their offer had no answer")      \
	X(drops_skew, "packets that agents dropped because their views of the owners differed")   \
	X(pins_sent, "pins that agents sent, each to all muxes")                                  \
	X(pins_taken, "pins that muxes took")                                                     \
	X(pin_hits, "packets that muxes sent by a pin")                                           \
	X(pins_refused, "datagrams of pins that muxes refused")                                   \
	X(located, "packets that agents sent to a locator")                                       \
	X(relayed, "packets for members that went to a mux for want of a route")                  \
	X(stale_locators, "packets that came to a locator after another member had got it")       \
	X(locator_steps, "stages that members took in a change-over")                             \
	X(migrations, "VMs that moved to another host while they ran")                            \
	X(move_flows_refused, "flows for which the new host had no room")                         \
	X(moves_unanswered, "claims that the other host did not answer in time")                  \
	X(owner_reports, "reports of moved flows in the log")                                     \
	X(generations, "changes of the configuration")                                            \
	X(commands_refused, "of them: refused by the managers")                                   \
	X(outbound, "connections of VMs to servers outside that were opened")                     \
	X(refused, "outbound connections that were refused for want of ports")                    \
	X(cut, "outbound connections whose lease an operator ended")                              \
	X(snat_flows, "flows of SNAT that agents made")                                           \
	X(snat_held, "packets that waited for ports")                                             \
	X(snat_asked, "requests for ports that agents sent, repeated ones too")                   \
	X(leases_granted, "leases granted")                                                       \
	X(leases_returned, "leases that agents gave back")                                        \
	X(leases_revoked, "leases that operators ended")                                          \
	X(fences, "muxes fenced for being late")                                                  \
	X(snat_excused, "replies dropped by muxes that were fenced, or out of reach of a leader") \
	X(inner, "connections between VMs that were opened")                                      \
	X(inner_direct, "packets of them that passed no mux")                                     \
	X(inner_by_mux, "packets of them that did")                                               \
	X(inner_us, "microseconds that those took which finished, in sum")                        \
	X(private_calls, "connections to private VIPs that were opened")                          \
	X(fastpath_agreed, "flows that began to go direct")                                       \
	X(fastpath_held, "packets of streams that waited once, to go direct")                     \
	X(fastpath_fallbacks, "flows that went back to the muxes")                                \
	X(fastpath_forged, "messages of Fastpath refused for their signature")                    \
	X(fastpath_stale, "messages of Fastpath refused as late, repeated or misdirected")        \
	X(flood, "packets of floods")                                                             \
	X(flood_let_in, "of them: that overloaded muxes let in")                                  \
	X(beside_flood, "packets that came to other VIPs meanwhile")                              \
	X(crowded_out, "packets to other VIPs that overloaded muxes dropped")                     \
	X(links_cut, "connections to the leader that broke")                                      \
	X(mux_kills, "muxes killed")                                                              \
	X(packets, "packets that arrived somewhere")                                              \
	X(lost, "packets lost on links, and at machines that were down")                          \
	X(mux_drops, "packets dropped by muxes")                                                  \
	X(agent_drops, "packets dropped by agents")                                               \
	X(events, "events")

#define FILTER_COUNTS(X)                                                                \
	X(mux_carried, "packets that the muxes' filters carried")                           \
	X(by_mac, "of those went without a tunnel")                                         \
	X(mux_handed_over, "packets that they left to a worker, even to one that was away") \
	X(agent_carried, "packets that the agents' filters carried, in either direction")   \
	X(agent_handed_over, "packets that they left to a worker, at each hop of a detour") \
	X(carried_without_mux, "packets that filters carried while their mux was away")     \
	X(carried_without_agent, "packets that filters carried while their agent was away") \
	X(detours_carried, "packets that an agent's filters took from another agent")       \
	X(overtaken, "packets in a worker's ring that a later one of their flow overtook")  \
	X(reports_fetched, "reports that new agents fetched from earlier filters")          \
	X(entries_emptied, "entries that --filters emptied closed")

static double percent_of_both(uint64_t part, uint64_t rest)
{
	return part == 0 ? 0 : 100 * (double)part / (double)(part + rest);
}

static void print_filters_json(const struct sim_stats *n, FILE *out)
{
#define X(name, text) fprintf(out, "\"%s\": %lu, ", #name, (unsigned long)n->name);
	FILTER_COUNTS(X)
#undef X
	fprintf(out, "\"mux_carried_percent\": %.2f, ", percent_of_both(n->mux_carried, n->mux_handed_over));
	fprintf(out, "\"agent_carried_percent\": %.2f, ", percent_of_both(n->agent_carried, n->agent_handed_over));
}

static void print_filters_text(const struct sim_stats *n, FILE *out)
{
#define X(name, text) fprintf(out, "%12lu  %s: %s\n", (unsigned long)n->name, #name, text);
	FILTER_COUNTS(X)
#undef X
	fprintf(out, "%12.2f  %% carried by the muxes' filters\n", percent_of_both(n->mux_carried, n->mux_handed_over));
	fprintf(out, "%12.2f  %% carried by the agents' filters\n",
	        percent_of_both(n->agent_carried, n->agent_handed_over));
}

static double detours_per_moved(const struct sim *s)
{
	return s->stats.moved == 0 ? 0 : (double)s->stats.detours_moved / (double)s->stats.moved;
}

static double virtual_seconds(const struct sim *s)
{
	return (double)(s->now_us - s->start_us) / 1e6;
}

static void print_json(const struct sim *s, FILE *out)
{
	const struct sim_options *o = &s->options;
	fprintf(out, "{\"seed\": %lu, \"mode\": \"%s\", \"churn\": \"%s\", \"muxes\": %u, \"hosts\": %u, \"dips\": %u, ",
	        (unsigned long)o->seed, sim_mode_name(o->mode), o->churn_text, o->n_muxes, o->n_hosts, o->n_dips);
	fprintf(out, "\"connections\": %u, \"broken\": %lu, \"causes\": {", o->n_connections,
	        (unsigned long)report_broken(s));
	for (uint32_t i = 0; i < CAUSE_COUNT; i++)
		fprintf(out, "%s\"%s\": %lu", i == 0 ? "" : ", ", cause_names[i], (unsigned long)s->stats.broken[i]);
	fprintf(out, "}, \"violations\": %lu, ", (unsigned long)report_violations(s));
	for (uint32_t i = 0; i < VIOLATION_COUNT; i++)
		if (i != VIOLATION_OWN_ADDRESS || sim_has_filters(s))
			fprintf(out, "\"%s\": %lu, ", violation_names[i], (unsigned long)s->stats.violations[i]);
#define X(name, text) fprintf(out, "\"%s\": %lu, ", #name, (unsigned long)s->stats.name);
	COUNTS(X)
#undef X
	if (sim_agents_have_filters(s))
		print_filters_json(&s->stats, out);
	fprintf(out, "\"detours_per_moved\": %.3f, \"virtual_seconds\": %.3f, \"first_broken\": [", detours_per_moved(s),
	        virtual_seconds(s));
	for (uint32_t i = 0; i < s->n_broken_ids && i < 10; i++)
		fprintf(out, "%s%u", i == 0 ? "" : ", ", s->broken_ids[i]);
	fputs("]}\n", out);
}

static void print_text(const struct sim *s, FILE *out)
{
	const struct sim_options *o = &s->options;
	fprintf(out, "seed %lu, mode %s, churn %s: %u connections, %u muxes, %u hosts, %u DIPs in %u VIPs\n",
	        (unsigned long)o->seed, sim_mode_name(o->mode), o->churn_text, o->n_connections, o->n_muxes, o->n_hosts,
	        o->n_dips, o->n_vips);
	fprintf(out, "%12lu  broken", (unsigned long)report_broken(s));
	for (uint32_t i = 0; i < CAUSE_COUNT; i++)
		if (s->stats.broken[i] > 0)
			fprintf(out, ", %s %lu", cause_names[i], (unsigned long)s->stats.broken[i]);
	fputc('\n', out);
	for (uint32_t i = 0; i < VIOLATION_COUNT; i++)
		if (s->stats.violations[i] > 0)
			fprintf(out, "%12lu  VIOLATIONS of %s\n", (unsigned long)s->stats.violations[i], violation_names[i]);
#define X(name, text) fprintf(out, "%12lu  %s: %s\n", (unsigned long)s->stats.name, #name, text);
	COUNTS(X)
#undef X
	if (sim_agents_have_filters(s))
		print_filters_text(&s->stats, out);
	fprintf(out, "%12.3f  detours of each connection that moved\n%12.3f  virtual seconds\n", detours_per_moved(s),
	        virtual_seconds(s));
	if (s->n_broken_ids > 0) {
		fputs("first broken:", out);
		for (uint32_t i = 0; i < s->n_broken_ids && i < 10; i++)
			fprintf(out, " %u", s->broken_ids[i]);
		fputs(" (--trace N shows the first N)\n", out);
	}
}

void report_print(const struct sim *s, FILE *out)
{
	if (s->options.json)
		print_json(s, out);
	else
		print_text(s, out);
}
