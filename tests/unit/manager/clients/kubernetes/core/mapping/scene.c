#include "tests/unit/manager/clients/kubernetes/core/mapping/scene.h"

#include "common/base/memory.h"

struct scene scene;

void scene_begin(uint32_t n_nodes)
{
	for (uint32_t i = 0; i < SCENE_SERVICES; i++)
		kube_service_destroy(scene.services[i]);
	for (uint32_t i = 0; i < SCENE_SLICES; i++)
		kube_slice_destroy(scene.slices[i]);
	kube_mapped_fini(scene.mapped);
	scene = (struct scene){ .n_nodes = n_nodes };
	scene.config = (struct kube_mapping_config){ .tenant = "prod",
		                                         .cluster = "prod",
		                                         .owner = "kubernetes",
		                                         .cluster_uid = "uid",
		                                         .pool = "public",
		                                         .max_nodes = KUBE_MAX_NODES_DEFAULT,
		                                         .proxy_health_port = KUBE_PROXY_HEALTH_PORT };
}

json_t *scene_json(const char *format, ...)
{
	char text[2048];
	va_list args;
	va_start(args, format);
	(void)text_vformat(text, sizeof text, format, args);
	va_end(args);
	for (char *c = text; (c = strchr(c, '\'')) != NULL;)
		*c = '"';
	json_t *json = json_loads(text, 0, NULL);
	ck_assert_msg(json != NULL, "%s", text);
	return json;
}

struct kube_service *scene_service(uint32_t i, const char *annotations, const char *spec)
{
	json_t *json =
		scene_json("{'metadata':{'namespace':'shop','name':'s%u','creationTimestamp':'2026-01-01T00:00:0%uZ',"
	               "'finalizers':['" KUBE_FINALIZER "'],'annotations':{%s}},"
	               "'spec':{'type':'LoadBalancer','ports':[{'port':80,'nodePort':30080}]%s%s}}",
	               i, i, annotations, spec[0] != '\0' ? "," : "", spec);
	kube_service_destroy(scene.services[i]);
	ck_assert_int_eq(kube_service_decode(json, &scene.services[i], NULL), 0);
	json_decref(json);
	return scene.services[i];
}

void scene_ports(struct kube_service *s, uint32_t n)
{
	s->ports = memory_resize(s->ports, n, sizeof *s->ports);
	for (s->n_ports = 0; s->n_ports < n; s->n_ports++)
		s->ports[s->n_ports] = (struct kube_port){ .protocol = protocol_parse("tcp"), .port = s->n_ports + 1 };
}

struct kube_slice *scene_slice(uint32_t i, const char *pods)
{
	json_t *json = scene_json("{'metadata':{'name':'x'},'addressType':'IPv4','ports':[{'port':7000}],'endpoints':[]}");
	for (char *end; *pods != '\0'; pods = end + strspn(end, "utg ")) {
		const unsigned long pod = strtoul(pods, &end, 10);
		const unsigned long node = strtoul(end + 1, &end, 10);
		const char *conditions = *end == 'u'   ? "'ready':false,'serving':false"
		                         : *end == 't' ? "'ready':false,'serving':true,'terminating':true"
		                         : *end == 'g' ? "'ready':false,'serving':false,'terminating':true"
		                                       : "'ready':null";
		json_array_append_new(json_object_get(json, "endpoints"),
		                      scene_json("{'addresses':['10.244.%lu.%lu'],'nodeName':'n%lu','conditions':{%s}}",
		                                 pod / 256, pod % 256, node, conditions));
	}
	kube_slice_destroy(scene.slices[i]);
	ck_assert_int_eq(kube_slice_decode(json, &scene.slices[i], NULL), 0);
	json_decref(json);
	return scene.slices[i];
}

static struct kube_node_set *make_nodes(void)
{
	static struct kube_node nodes[SCENE_NODES];
	static const struct kube_node *pointers[SCENE_NODES];
	static struct ip_addr addrs[SCENE_NODES][KUBE_FAMILIES];
	static struct kube_dip dips[SCENE_NODES * KUBE_FAMILIES];
	uint32_t n_dips = 0;
	for (uint32_t i = 0, number = 1; i < scene.n_nodes; i++, number++) {
		const struct scene_node *n = &scene.nodes[number];
		addrs[i][KUBE_IPV4] = (struct ip_addr){ { [10] = 0xff, 0xff, 10, 0, number / 256, number % 256 } };
		addrs[i][KUBE_IPV6] = (struct ip_addr){ { 0xfd, [14] = number / 256, number % 256 } };
		nodes[i] = (struct kube_node){
			.rank = n->rank, .is_labelled = n->is_labelled, .n_addresses = 2, .addresses = addrs[i]
		};
		(void)text_format(nodes[i].meta.name, KUBE_NAME_BYTES, "n%u", number);
		pointers[i] = &nodes[i];
		struct kube_dip dip = { .is_server = n->is_server, .is_gone = n->is_gone, .has_mux = n->has_mux };
		(void)text_format(dip.host, sizeof dip.host, "host%u", number);
		for (int f = 0; f < KUBE_FAMILIES; f++) {
			dip.addr = addrs[i][f];
			if (!n->is_unknown[f])
				dips[n_dips++] = dip;
		}
	}
	qsort(dips, n_dips, sizeof *dips, ip_addr_compare_items);
	return kube_node_set_create(pointers, scene.n_nodes, dips, n_dips);
}

static void add_pools(struct kube_group *g)
{
	static struct pool public = { .name = "public" };
	static struct pool inner = { .name = "inner" };
	static const struct pool *const pools[] = { &public, &inner };
	if (public.n_ranges == 0) {
		ck_assert_int_eq(pool_parse_ranges(&public, "203.0.113.0/24,2001:db8::/64", NULL), 0);
		ck_assert_int_eq(pool_parse_ranges(&inner, "192.0.2.0/24", NULL), 0);
	}
	g->pools = pools;
	g->n_pools = 2;
}

static int map_once(const struct kube_node_set *nodes, bool is_reversed, struct kube_mapped *mapped)
{
	char name[VIP_NAME_BYTES];
	struct kube_member members[SCENE_SERVICES];
	const struct kube_slice *slices[SCENE_SLICES];
	struct kube_group g = { .config = &scene.config,
		                    .nodes = nodes,
		                    .awaits_finalize = scene.awaits_finalize,
		                    .lacks_affinity_timeouts = scene.lacks_affinity_timeouts,
		                    .name = kube_vip_name(scene.config.cluster, scene.services[0], name),
		                    .present = { scene.mapped[0].vip, scene.mapped[1].vip },
		                    .members = members,
		                    .n_members = scene.services[1] != NULL ? 2 : 1 };
	uint32_t n_slices = 0;
	for (uint32_t i = 0; i < SCENE_SLICES; i++) {
		slices[n_slices] = scene.slices[is_reversed ? SCENE_SLICES - 1 - i : i];
		n_slices += slices[n_slices] != NULL;
	}
	for (uint32_t i = 0; i < g.n_members; i++)
		members[is_reversed ? g.n_members - 1 - i : i] =
			(struct kube_member){ .service = scene.services[i], .slices = slices, .n_slices = i == 0 ? n_slices : 0 };
	for (uint32_t i = 0; i < g.n_members; i++)
		for (int f = 0; f < KUBE_FAMILIES && g.present[f] != NULL; f++)
			members[i].addrs[f] = g.present[f]->vip;
	add_pools(&g);
	const int code = kube_map(&g, mapped);
	for (uint32_t i = 0; !is_reversed && i < g.n_members; i++)
		scene.outcomes[i] = members[i].outcome;
	for (int f = 0; f < KUBE_FAMILIES; f++)
		if (mapped[f].vip != NULL && vip_is_unplaced(mapped[f].vip))
			ck_assert_int_eq(ip_addr_parse(f == KUBE_IPV4 ? "203.0.113.1" : "2001:db8::1", &mapped[f].vip->vip, NULL),
			                 0);
	return code;
}

static void assert_maps_to(const struct kube_node_set *nodes, const struct kube_mapped *want)
{
	struct kube_mapped got[KUBE_FAMILIES];
	ck_assert_int_eq(map_once(nodes, false, got), 0);
	for (int f = 0; f < KUBE_FAMILIES; f++)
		ck_assert(got[f].vip != NULL && want[f].vip != NULL ? vip_config_equal(got[f].vip, want[f].vip)
		                                                    : got[f].vip == want[f].vip);
	kube_mapped_fini(got);
}

struct vip_config *scene_map(void)
{
	struct kube_node_set *nodes = make_nodes();
	struct kube_mapped mapped[KUBE_FAMILIES];
	ck_assert_int_eq(map_once(nodes, true, mapped), 0);
	assert_maps_to(nodes, mapped);
	kube_mapped_fini(scene.mapped);
	memcpy(scene.mapped, mapped, sizeof mapped);
	assert_maps_to(nodes, mapped);
	kube_node_set_destroy(nodes);
	return mapped[KUBE_IPV4].vip;
}

uint32_t scene_map_without_memory(void)
{
	for (uint32_t n = 0;; n++) {
		struct kube_mapped mapped[KUBE_FAMILIES] = { 0 };
		memory_fail_after(n);
		struct kube_node_set *nodes = make_nodes();
		const int code = nodes != NULL ? map_once(nodes, false, mapped) : ERR_NO_MEMORY;
		kube_node_set_destroy(nodes);
		if (code == 0) {
			ck_assert_msg(memory_array(1, 1) == NULL, "the failure of allocation %u went unnoticed", n);
			kube_mapped_fini(mapped);
			return n;
		}
		ck_assert(code == ERR_NO_MEMORY && mapped[KUBE_IPV4].vip == NULL);
	}
}

uint32_t scene_node_of(const struct ip_addr *dip)
{
	return dip->bytes[14] * 256u + dip->bytes[15];
}

const char *scene_dips(const struct endpoint *e)
{
	static char text[512];
	memset(text, 0, sizeof text);
	for (uint32_t i = 0; i < e->n_dips; i++)
		(void)text_format(text + strlen(text), sizeof text - strlen(text), e->dips[i].weight != 1 ? " %u*%u" : " %u",
		                  scene_node_of(&e->dips[i].dip), e->dips[i].weight);
	return text + 1;
}

const char *scene_reasons(uint32_t service)
{
	static char text[512];
	const struct kube_problems *p = &scene.outcomes[service].problems;
	memset(text, 0, sizeof text);
	for (uint32_t i = 0; i < p->n; i++)
		(void)text_format(text + strlen(text), sizeof text - strlen(text), " %s", p->items[i].reason);
	return text + 1;
}

const char *scene_place(const struct vip_config *vip)
{
	static char text[128];
	char addr[IP_ADDR_TEXT_BYTES];
	if (vip == NULL)
		return "none";
	(void)text_format(text, sizeof text, "%s %s", ip_addr_format(&vip->vip, addr), vip->pool);
	return text;
}
