#include "manager/clients/kubernetes/core/site/next_step.h"

// A new site would replace the one that other nodes may still have, and with it the Services' addresses.
static bool may_found_first(const struct site_member_facts *f)
{
	const bool has_waited = f->unpublished_s >= SITE_DELETED_WAIT_S;
	if (f->unpublished_s >= f->lost_after_s)
		return true;
	if (f->has_files) // it knows that there were managers
		return f->n_other_nodes == 0 && has_waited;
	return f->n_other_nodes_up == 0 || has_waited;
}

static enum site_next_step without_claim(const struct site_member_facts *f)
{
	if (f->has_manager && !f->has_moved)
		return NEXT_REGISTER;
	if (f->may_serve && may_found_first(f))
		return NEXT_FOUND;
	return f->has_reported ? NEXT_AWAIT_SITE : NEXT_REPORT;
}

static bool are_others_lost(const struct site_member_facts *f)
{
	if (f->n_other_nodes_up > 0)
		return false;
	return f->stranded_s >= f->lost_after_s || (f->n_other_nodes == 0 && f->stranded_s >= SITE_DELETED_WAIT_S);
}

static enum site_next_step without_leader(const struct site_member_facts *f)
{
	const bool has_own_manager = f->has_manager && f->is_of_site && !f->has_moved && !f->has_left;
	const bool has_data = has_own_manager && f->is_manager_listed && !f->has_lost_data;
	const bool is_listed = f->is_manager_listed || f->is_recorded;
	const bool has_founder_failed = !f->is_published && !f->is_of_site && f->unpublished_s >= f->lost_after_s;
	const bool may_be_awaited = !f->has_founder && (is_listed || !f->is_published || !f->is_of_site);
	if (f->has_reported && has_data)
		return NEXT_REPORT;
	if (site_may_recover(f) && (f->have_others_stopped || are_others_lost(f)))
		return NEXT_RECOVER;
	if ((are_others_lost(f) || has_founder_failed) && f->n_answering == 0 && !has_data && f->may_serve)
		return NEXT_FOUND;
	if (!f->has_reported && !has_data && may_be_awaited)
		return NEXT_REPORT;
	return f->is_published ? NEXT_AWAIT_LEADER : NEXT_AWAIT_SITE;
}

static enum site_next_step with_leader(const struct site_member_facts *f)
{
	if (!f->has_files)
		return f->is_listed ? NEXT_REMOVE_FORMER : NEXT_JOIN;
	if (!f->is_of_site || f->has_moved)
		return NEXT_RESET;
	if (!f->is_member)
		return f->is_listed ? NEXT_RESET : NEXT_JOIN;
	const bool is_locked_out = f->expired_s >= SITE_RENEWAL_WAIT_S; // a manager's node can sign new certificates
	if (f->is_removed || f->has_lost_data || (is_locked_out && !f->is_manager_listed))
		return NEXT_RESET;
	if (f->is_fenced && !f->is_manager_listed && !f->has_left)
		return NEXT_YIELD;
	if (!f->is_set_up || is_locked_out)
		return f->was_founder && f->is_manager_listed ? NEXT_INIT : NEXT_JOIN;
	if (!f->has_host)
		return NEXT_AWAIT_AGENT;
	if (!f->is_tenants)
		return NEXT_GIVE_TO_TENANT;
	if (f->is_manager_listed)
		return f->does_manager_answer ? NEXT_NOTHING : NEXT_AWAIT_MANAGER;
	const bool lacks_role = f->needs_mux || f->n_managers < SITE_MANAGERS_WANTED;
	return f->may_serve && lacks_role ? NEXT_JOIN : NEXT_NOTHING;
}

enum site_next_step site_next_step(const struct site_member_facts *f)
{
	if (!f->is_claimed)
		return without_claim(f);
	if (f->is_founding && f->has_files && (!f->is_of_site || f->has_moved))
		return NEXT_RESET;
	if (f->is_founding && (!f->is_set_up || !f->has_files))
		return NEXT_INIT;
	return f->has_leader ? with_leader(f) : without_leader(f);
}

bool site_may_take_over(const struct site_member_facts *f)
{
	if (!f->is_claimed)
		return f->may_serve;
	if (f->has_leader)
		return false;
	return f->does_manager_answer || (f->n_answering == 0 && f->may_serve && (f->is_published || f->is_of_site));
}

bool site_may_recover(const struct site_member_facts *f)
{
	if (!f->is_claimed || f->has_leader || f->hears_other_manager)
		return false;
	return f->does_manager_answer && !f->has_left;
}

bool site_needs_spare(const struct site_spare_facts *f)
{
	if (!f->wants_pods)
		return false;
	if (f->is_lease_overdue)
		return true;
	if (!f->is_running || f->has_other_holder)
		return false;
	return !f->has_ready_pod || f->running_s < SITE_SPARE_S;
}

bool site_drops_manager(const struct site_member_facts *f, uint64_t silent_s, uint32_t n_servers_up)
{
	return silent_s >= f->lost_after_s && n_servers_up > f->n_answering;
}
