#include "hostagent/core/snat/snat_moment.h"

static struct snat_destination *destination_of(const struct snat_moment *m, const struct snat *s)
{
	return snat_destination_lookup(s, m->slot, m->remote, m->remote_port);
}

void snat_moment_keep(struct snat_moment *m, struct snat *s, const struct flow_table *flows,
                      const struct flow_tuple *tuple)
{
	snat_settle(s, flows); // as it would be with the next flow in any case
	m->was_added = snat_dip_lookup(s, tuple->dip) == SNAT_NO_SLOT;
	m->was_source_added = tuple->as_is && snat_slot_lookup(s, tuple) == SNAT_NO_SLOT;
	m->slot = snat_slot_ensure(s, tuple->dip, snat_source_of(tuple));
	m->common = snat_dip_lookup(s, tuple->dip);
	m->whole = *s;
	m->remote = tuple->remote;
	m->remote_port = tuple->remote_port;
	if (m->common != SNAT_NO_SLOT)
		m->answers = s->dips[m->common].answers;
	if (m->slot == SNAT_NO_SLOT)
		return;
	m->dip = s->dips[m->slot];
	const struct snat_destination *known = destination_of(m, s);
	m->cursor = known != nullptr ? known->cursor : 0;
}

void snat_moment_put_back(const struct snat_moment *m, struct snat *s)
{
	*s = m->whole; // what was queued since is behind the queues' ends
	if (m->slot != SNAT_NO_SLOT) {
		s->dips[m->slot] = m->dip;
		struct snat_destination *known = destination_of(m, s);
		if (known != nullptr)
			known->cursor = m->cursor;
		if (m->was_source_added)
			snat_slot_remove(s, m->slot);
	}
	if (m->common == SNAT_NO_SLOT)
		return;
	s->dips[m->common].answers = m->answers;
	if (m->was_added)
		snat_slot_remove(s, m->common);
}
