#include "manager/clients/kubernetes/core/site/manager_counts.h"

// If no manager answers, the Secret's list stands for the members.
static bool counts_as_member(const struct site_member_facts *f, const struct site_manager *m)
{
	return m->is_member || f->n_answering == 0;
}

static void count_own(const struct site_manager *m, struct site_member_facts *f)
{
	f->is_recorded |= m->is_recorded;
	f->is_fenced |= m->is_fenced && m->has_answered;
	f->has_lost_data |= m->has_lost_data;
	if (!counts_as_member(f, m))
		return;
	f->is_manager_listed = true;
	f->does_manager_answer |= m->has_answered;
}

void site_count_managers(const struct site_manager *managers, uint32_t n, struct site_member_facts *f)
{
	for (const struct site_manager *m = managers; m < managers + n; m++) {
		if (m->is_fenced || !m->has_answered || !m->is_member)
			continue;
		f->n_answering++;
		f->hears_other_manager |= !m->is_own || m->knows_leader;
	}
	for (const struct site_manager *m = managers; m < managers + n; m++) {
		f->n_managers += counts_as_member(f, m);
		if (m->is_own)
			count_own(m, f);
	}
}

// The Secret may list a manager that has joined while this node was away.
bool site_awaits_manager(const struct site_member_facts *f, const struct site_manager *m)
{
	if (m->is_own)
		return false;
	return m->is_recorded || (!m->is_fenced && counts_as_member(f, m));
}
