#include "manager/core/state/manager_addresses.h"

#include "common/base/scope.h"
#include "common/model/objects/machine.h"
#include "common/model/value_text.h"

static bool has_addr(const char *endpoint, const struct ip_addr *addr)
{
	struct ip_addr of_endpoint;
	uint16_t port;
	return ip_endpoint_parse(endpoint, &of_endpoint, &port, nullptr) == 0 && ip_addr_equal(&of_endpoint, addr);
}

static int check_no_manager_has(const struct store *store, const struct ip_addr *addr, const char *field,
                                struct error *err)
{
	for (uint32_t i = 0; i < store->managers.n; i++) {
		const struct manager_info *m = store_manager(store, i);
		if (has_addr(m->api, addr) || has_addr(m->raft, addr))
			return error_set(err, ERR_CONFLICT, "%s: %s is the address of manager %llu; choose another one", field,
			                 IP_ADDR_TEXT(addr), (unsigned long long)m->id);
	}
	return 0;
}

static int check_is_free(const struct store *store, const char *endpoint, const char *field, struct error *err)
{
	struct ip_addr addr;
	uint16_t port;
	if (ip_endpoint_parse(endpoint, &addr, &port, nullptr) != 0) // the state's rules report that
		return 0;
	bool is_vip = store_lookup_vip(store, &addr) != nullptr;
	if (!is_vip && (store_lookup_address(store, &addr) == nullptr || store_lookup_machine(store, &addr) != nullptr))
		return 0;
	return error_set(err, ERR_CONFLICT, "%s: %s is a %s; choose another address", field, IP_ADDR_TEXT(&addr),
	                 is_vip ? "VIP" : "DIP");
}

int manager_addresses_check(const struct store *store, const struct change *c, struct error *err)
{
	if (c->is_delete || change_names_network(c)) // its key is a private address
		return 0;
	if (c->key.kind == OBJECT_VIP && store_lookup_vip(store, &c->key.addr) == nullptr)
		return check_no_manager_has(store, &c->key.addr, "vip", err);
	if (c->key.kind == OBJECT_DIP && store_lookup_address(store, &c->key.addr) == nullptr)
		return check_no_manager_has(store, &c->key.addr, "dip", err);
	if (c->key.kind != OBJECT_MANAGER)
		return 0;
	TRY(check_is_free(store, c->manager.api, "manager.api", err));
	return check_is_free(store, c->manager.raft, "manager.raft", err);
}
