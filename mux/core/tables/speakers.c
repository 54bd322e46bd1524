#include "mux/core/tables/speakers.h"

#include "common/base/scope.h"

struct via_owner {
	struct ip_addr via;
	struct ip_addr dip;
};

struct host_address {
	struct ip_addr addr;
	struct speaker speaker;
};

struct revoked_host {
	uint64_t id;
};

static int insert_dip(struct speakers *s, const struct table_dip *dip)
{
	const bool has_via = !ip_addr_is_unspecified(&dip->via);
	if (dip->host_id == 0)
		return 0;
	struct speaker *speaker = keyed_array_put(&s->dips, &dip->dip);
	struct via_owner *owner = has_via ? keyed_array_put(&s->vias, &dip->via) : nullptr;
	if (speaker == nullptr || (has_via && owner == nullptr))
		return ERR_NO_MEMORY;
	speaker->way = has_via ? dip->via : dip->dip;
	speaker->host_id = dip->host_id;
	if (has_via)
		owner->dip = dip->dip;
	return 0;
}

static void remove_dip(struct speakers *s, const struct table_dip *dip)
{
	const struct speaker *old = keyed_array_lookup(&s->dips, &dip->dip);
	if (old == nullptr)
		return;
	if (!ip_addr_equal(&old->way, &old->dip))
		keyed_array_remove(&s->vias, &old->way);
	keyed_array_remove(&s->dips, &dip->dip);
}

static int insert_host(struct speakers *s, const char *name, struct table_host host)
{
	const uint64_t id = cluster_keys_host_id(name);
	for (uint32_t i = 0; i < 2; i++) {
		if (ip_addr_is_unspecified(&host.addrs[i]))
			continue;
		struct host_address *address = keyed_array_put(&s->hosts, &host.addrs[i]);
		if (address == nullptr)
			return ERR_NO_MEMORY;
		address->speaker.host_id = id;
	}
	return host.is_revoked && keyed_array_put(&s->revoked, &id) == nullptr ? ERR_NO_MEMORY : 0;
}

static void remove_host(struct speakers *s, const struct changed_host *host)
{
	const uint64_t id = cluster_keys_host_id(host->name);
	keyed_array_remove(&s->hosts, &host->before.addrs[0]);
	keyed_array_remove(&s->hosts, &host->before.addrs[1]);
	keyed_array_remove(&s->revoked, &id);
}

int speakers_create(const struct store *store, struct speakers *ret_speakers)
{
	struct speakers s = { .is_filled = cluster_keys_have_node_keys(&store->keys),
		                  .dips = KEYED_ARRAY(struct speaker, dip),
		                  .vias = KEYED_ARRAY(struct via_owner, via),
		                  .hosts = KEYED_ARRAY(struct host_address, addr),
		                  .revoked = KEYED_ARRAY(struct revoked_host, id) };
	int code = 0;
	for (uint32_t i = 0; s.is_filled && code == 0 && i < store->dips.n; i++) {
		const struct table_dip dip = table_dip_of(store_dip(store, i));
		code = insert_dip(&s, &dip);
	}
	for (uint32_t i = 0; s.is_filled && code == 0 && i < store->hosts.n; i++)
		code = insert_host(&s, store_host(store, i)->name, table_host_of(store_host(store, i)));
	if (code != 0)
		speakers_fini(&s);
	*ret_speakers = s;
	return code;
}

void speakers_fini(struct speakers *s)
{
	keyed_array_fini(&s->dips);
	keyed_array_fini(&s->vias);
	keyed_array_fini(&s->hosts);
	keyed_array_fini(&s->revoked);
}

// All removals come first, since an address can pass from one owner to another in one update.
int speakers_update(struct speakers *s, const struct store *store, const struct tables_change *change)
{
	if (s->is_filled != cluster_keys_have_node_keys(&store->keys)) {
		speakers_fini(s);
		return speakers_create(store, s);
	}
	if (!s->is_filled)
		return 0;
	for (uint32_t i = 0; i < change->dips.n; i++)
		remove_dip(s, keyed_array_at(&change->dips, i));
	for (uint32_t i = 0; i < change->hosts.n; i++)
		remove_host(s, keyed_array_at(&change->hosts, i));
	for (uint32_t i = 0; i < change->dips.n; i++)
		TRY(insert_dip(s, keyed_array_at(&change->dips, i)));
	for (uint32_t i = 0; i < change->hosts.n; i++) {
		const struct changed_host *host = keyed_array_at(&change->hosts, i);
		TRY(insert_host(s, host->name, host->after));
	}
	return 0;
}

const struct speaker *speakers_lookup(const struct speakers *s, const struct pin_addr *addr)
{
	const struct speaker *of_dip = keyed_array_lookup(&s->dips, addr);
	const struct via_owner *owner = of_dip == nullptr ? keyed_array_lookup(&s->vias, addr) : nullptr;
	if (owner != nullptr)
		of_dip = keyed_array_lookup(&s->dips, &owner->dip);
	if (of_dip != nullptr && keyed_array_lookup(&s->revoked, &of_dip->host_id) == nullptr)
		return of_dip;
	const struct host_address *own = keyed_array_lookup(&s->hosts, addr);
	return own != nullptr ? &own->speaker : nullptr;
}

bool speakers_find_key(const struct speakers *s, const struct cluster_key *key, const struct pin_addr *addr,
                       struct cluster_key *ret_key)
{
	if (key == nullptr)
		return false;
	const struct speaker *speaker = key->node.is_set ? speakers_lookup(s, addr) : nullptr;
	if (key->node.is_set && speaker == nullptr)
		return false;
	*ret_key = speaker != nullptr ? cluster_key_for_host(key, speaker->host_id) : *key;
	return true;
}

bool speakers_allow(const struct speakers *s, const struct cluster_key *key, const struct pin_addr *sender,
                    const struct pin_addr *addr)
{
	if (!key->node.is_set)
		return true;
	const struct speaker *a = speakers_lookup(s, sender);
	const struct speaker *b = speakers_lookup(s, addr);
	return a != nullptr && b != nullptr && a->host_id == b->host_id;
}
