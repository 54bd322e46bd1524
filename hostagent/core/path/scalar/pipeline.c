#include "hostagent/core/path/scalar/pipeline.h"

#include "hostagent/core/path/commit/commit.h"
#include "hostagent/core/path/commit/direct.h"
#include "hostagent/core/path/conntrack/logging.h"
#include "hostagent/core/path/conntrack/metering.h"
#include "hostagent/core/path/filter/filter.h"
#include "hostagent/core/path/ingress/classify.h"
#include "hostagent/core/path/ingress/ingress.h"
#include "hostagent/core/path/local/local.h"
#include "hostagent/core/path/lookup/lookup.h"
#include "hostagent/core/path/output/output.h"
#include "hostagent/core/path/resolve/resolve.h"

void pipeline_run(struct agent *a, struct agent_packet *io)
{
	struct packet *p = &io->in;
	struct open_datagram datagram;
	struct decision d;
	datagram.entry = nullptr;
	io->reason = DROP_NONE;
	a->n_scalar++;
	for (uint32_t n_passes = 1;; n_passes++) {
		decision_begin(&d, p);
		const bool is_decided = local_is_concerned(p)
		                            ? local_take(a, io, &d)
		                            : p->kind == PACKET_FRAGMENT && lookup_datagram(a, p, &d, &datagram);
		if (!is_decided) {
			d.flow = lookup_flow(a, p);
			resolve(a, p, &d);
			filter(a, p, &d);
		}
		commit(a, io, &d);
		direct_commit(a, p, &d);
		if (logging_is_on(a))
			logging_on_dropped(a, p, &d);
		if (datagram.entry != nullptr)
			datagram_keep(a, p, &d, &datagram);
		if (datagram.entry != nullptr && d.flow != nullptr)
			metering_on_first_fragment(a, d.flow);
		output(a, io, &d);
		if (!output_goes_again(a, io, &d))
			break;
		ingress_again(a, io, &d);
		if (n_passes == PIPELINE_PASSES_MAX)
			classify_invalid(p, DROP_CHAIN_LOOP);
	}
	if (datagram.entry != nullptr)
		datagram_close(a, &datagram, io);
}

void pipeline_send(struct agent *a, struct agent_packet *io, struct decision *d)
{
	output(a, io, d);
	if (!output_goes_again(a, io, d))
		return;
	ingress_again(a, io, d);
	pipeline_run(a, io);
}
