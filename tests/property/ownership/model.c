#include "tests/property/ownership/model.h"

const struct model_rule model_rules[N_RULES] = {
	{ true, true, false, SERVICE_PORT, SERVICE_PORT, ANY_PEER },
	{ true, false, true, SERVICE_PORT, SERVICE_PORT, ANY_PEER },
	{ true, false, true, ADMIN_PORT, ADMIN_PORT, ANY_PEER },
	{ true, true, true, 0, 0, FRIEND },
	{ true, true, true, 0, 0, GROUP_0_PEER },
	{ false, true, true, 0, 0, ANY_PEER },
	{ false, true, false, 1, FIRST_CLIENT_PORT - 1, ANY_PEER },
	{ false, false, true, 1, FIRST_CLIENT_PORT - 1, FRIEND },
	{ false, true, true, 0, 0, GROUP_0_PEER },
};

void model_init(struct model *m)
{
	*m = (struct model){ 0 };
	for (int i = 0; i < N_DIPS; i++)
		model_delete_dip(m, i);
	for (int i = 0; i < N_VIPS; i++)
		m->vips[i].tenant = NONE;
}

// ---- Owners ----

void model_set_tenant(struct model *m, int dip, int tenant, unsigned groups)
{
	struct model_dip *d = &m->dips[dip];
	for (struct model_vip *v = m->vips; tenant != NONE && v < m->vips + N_VIPS; v++)
		if (v->bound_to[dip] == FIRST_TENANT || v->tenant == tenant)
			v->bound_to[dip] = tenant;
	d->is_opened &= tenant == d->tenant && groups == 0;
	d->tenant = tenant;
	d->groups = groups;
}

void model_delete_dip(struct model *m, int dip)
{
	struct model_dip *d = &m->dips[dip];
	*d = (struct model_dip){ .route = d->route, .tenant = NONE, .target.host = NONE, .abandoned_target = NONE };
	for (struct model_vip *v = m->vips; v < m->vips + N_VIPS; v++)
		if (v->bound_to[dip] == FIRST_TENANT)
			v->bound_to[dip] = NONE;
}

bool model_lists(const struct model_vip *v, int dip)
{
	return has_bit(v->dips[ROLE_ENDPOINT] | v->dips[ROLE_SNAT] | v->dips[ROLE_WHOLE], dip);
}

// A document writes only the pairs that it adds.
void model_put_vip(struct model *m, int vip, const struct model_vip *next, bool is_operator)
{
	const struct model_vip before = m->vips[vip];
	m->vips[vip] = *next;
	m->vips[vip].ever_listed =
		before.ever_listed | next->dips[ROLE_ENDPOINT] | next->dips[ROLE_SNAT] | next->dips[ROLE_WHOLE];
	for (int i = 0; i < N_DIPS; i++) {
		const int written = is_operator && m->dips[i].tenant == NONE ? FIRST_TENANT : m->dips[i].tenant;
		m->vips[vip].bound_to[i] = model_lists(next, i) && !model_lists(&before, i) ? written : before.bound_to[i];
	}
}

bool model_uses(const struct model *m, int vip, int dip, enum role role)
{
	const struct model_vip *v = &m->vips[vip];
	const int tenant = m->dips[dip].tenant;
	if (!has_bit(v->dips[role], dip))
		return false;
	return tenant == v->tenant || tenant == v->bound_to[dip] || v->bound_to[dip] == FIRST_TENANT;
}

void model_pass_time(struct model *m, uint32_t duration_s)
{
	m->now_s += duration_s;
	for (int vip = 0; vip < N_VIPS; vip++)
		for (int dip = 0; dip < N_DIPS; dip++)
			for (enum role role = 0; role < N_ROLES; role++)
				if (model_uses(m, vip, dip, role))
					m->uses[vip][dip][role] =
						(struct model_use){ m->now_s, m->dips[dip].vm, m->dips[dip].tenant, m->vips[vip].tenant };
}

bool model_has_used(const struct model *m, int vip, int dip, enum role role, uint32_t since_s)
{
	const struct model_use *u = &m->uses[vip][dip][role];
	const struct model_dip *d = &m->dips[dip];
	const struct model_vip *v = &m->vips[vip];
	return u->until_s >= since_s && u->vm == d->vm && u->vip_tenant == v->tenant &&
	       (d->tenant == u->tenant || d->tenant == v->tenant || d->tenant == v->bound_to[dip]);
}

unsigned model_users(const struct model *m, int dip, enum role role)
{
	unsigned users = 0;
	for (int i = 0; i < N_VIPS; i++)
		users |= (unsigned)model_uses(m, i, dip, role) << i;
	return users;
}

// ---- Places ----

int model_vm_at(const struct model *m, struct place place)
{
	for (int i = 0; i < N_DIPS; i++) {
		const struct model_dip *d = &m->dips[i];
		if (d->state == VM_RUNNING && d->place.host == place.host && d->place.interface == place.interface)
			return i;
	}
	return NONE;
}

unsigned model_interfaces(const struct model *m, int host)
{
	unsigned interfaces = 0;
	for (const struct model_dip *d = m->dips; d < m->dips + N_DIPS; d++) {
		if (d->state == VM_RUNNING && d->place.host == host)
			interfaces |= 1u << d->place.interface;
		if (d->target.host == host)
			interfaces |= 1u << d->target.interface;
	}
	return interfaces;
}

bool model_is_served(const struct model *m, int dip)
{
	return m->dips[dip].state == VM_RUNNING && m->hosts[m->dips[dip].place.host] == HOST_UP;
}

bool model_is_reachable(const struct model *m, int dip)
{
	return model_is_served(m, dip) && m->hosts[m->dips[dip].route] == HOST_UP;
}

// ---- Rules ----

static int tenant_of(const struct model *m, int address)
{
	return is_dip(address) ? m->dips[address].tenant : NONE;
}

static bool rule_matches(const struct model *m, const struct model_rule *r, const struct leg *leg)
{
	const uint16_t port = r->is_in ? leg->local.port : leg->remote.port;
	const int peer = leg->remote.address;
	if (!(leg->is_tcp ? r->has_tcp : r->has_udp))
		return false;
	if (r->first_port != 0 && (port < r->first_port || port > r->last_port))
		return false;
	if (r->peer == GROUP_0_PEER)
		return is_dip(peer) && m->dips[peer].tenant == tenant_of(m, leg->local.address) &&
		       has_bit(m->dips[peer].groups, 0);
	return r->peer == ANY_PEER || r->peer == peer;
}

static bool groups_allow(const struct model *m, const struct leg *leg, bool is_in)
{
	const struct model_dip *d = &m->dips[leg->local.address];
	for (int g = 0; g < N_GROUPS; g++)
		for (int r = 0; has_bit(d->groups, g) && r < N_RULES; r++)
			if (has_bit(m->rules[d->tenant][g], r) && model_rules[r].is_in == is_in &&
			    rule_matches(m, &model_rules[r], leg))
				return true;
	return d->groups == 0;
}

// At the DIP itself, a source passes if any VIP that publishes the port lets it in. VMs of the VIP's or the DIP's tenant pass, too.
static bool lists_allow_at_dip(const struct model *m, const struct leg *leg)
{
	const int dip = leg->local.address;
	const int tenant = tenant_of(m, leg->remote.address);
	const unsigned endpoints = leg->local.port == SERVICE_PORT ? model_users(m, dip, ROLE_ENDPOINT) : 0;
	const unsigned users = endpoints != 0 ? endpoints : model_users(m, dip, ROLE_WHOLE);
	for (int i = 0; i < N_VIPS; i++)
		if (has_bit(users, i) && (!m->vips[i].has_list || m->vips[i].tenant == tenant))
			return true;
	return users == 0 || (tenant != NONE && tenant == m->dips[dip].tenant);
}

bool model_is_open(const struct model_dip *d)
{
	return d->groups == 0 && (d->tenant == NONE || d->is_opened);
}

// A port that a whole VIP opens is open at the DIP, too.
static bool default_admits(const struct model *m, const struct leg *leg)
{
	const int dip = leg->local.address;
	if (m->dips[dip].groups != 0 || model_is_open(&m->dips[dip]) || (leg->vip != NONE && leg->role != ROLE_WHOLE))
		return true;
	for (int i = 0; i < N_VIPS; i++)
		if (model_uses(m, i, dip, ROLE_WHOLE) && m->vips[i].opens_admin_port && leg->local.port == ADMIN_PORT)
			return true;
	return tenant_of(m, leg->remote.address) == m->dips[dip].tenant;
}

bool model_allows(const struct model *m, const struct leg *leg, bool is_in)
{
	if (!groups_allow(m, leg, is_in) || (is_in && !default_admits(m, leg)))
		return false;
	if (!is_in || leg->remote.address == FRIEND)
		return true;
	return leg->vip == NONE ? lists_allow_at_dip(m, leg) : leg->role == ROLE_WHOLE || !m->vips[leg->vip].has_list;
}

bool model_vip_admits(const struct model *m, const struct leg *leg)
{
	if (leg->vip == NONE || leg->remote.address == FRIEND)
		return true;
	return m->vips[leg->vip].dips[ROLE_WHOLE] == 0 || !m->vips[leg->vip].has_list;
}
