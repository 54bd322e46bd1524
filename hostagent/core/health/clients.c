#include "hostagent/core/health/clients.h"

bool client_set_has(const struct client_set *s, uint16_t tag)
{
	for (uint32_t i = 0; i < s->n; i++)
		if (s->items[i].tag == tag)
			return true;
	return false;
}

void client_set_add(struct client_set *s, uint16_t tag, uint32_t now_s, uint32_t keep_s)
{
	const bool drops_oldest = s->n > CLIENTS_FEW && !client_set_has(s, tag);
	uint16_t n = 0;
	for (uint32_t i = drops_oldest; i < s->n; i++)
		if (s->items[i].tag != tag && (int16_t)(now_s - s->items[i].at_s) < (int32_t)keep_s)
			s->items[n++] = s->items[i];
	s->items[n].tag = tag;
	s->items[n].at_s = (uint16_t)now_s;
	s->n = n + 1;
}

void served_clients_note(struct served_clients *s, struct client client, uint32_t now_s)
{
	struct served_client *place = s->items;
	for (struct served_client *c = s->items; c <= s->items + CLIENTS_FEW; c++) {
		if (c->client.tag == client.tag) {
			place = c;
			break;
		}
		if (c->client.tag == 0 || c->at_s < place->at_s)
			place = c;
	}
	*place = (struct served_client){ client, now_s };
}

bool served_clients_on_failed(struct served_clients *s, uint16_t tag, uint32_t begun_s)
{
	for (struct served_client *c = s->items; c <= s->items + CLIENTS_FEW; c++) {
		if (c->client.tag != tag)
			continue;
		if (c->at_s <= begun_s)
			*c = (struct served_client){};
		return true;
	}
	return false;
}

uint32_t served_clients_age_s(const struct served_clients *s, const struct client_set *except, uint32_t now_s)
{
	uint32_t least_s = CLIENTS_NEVER;
	for (const struct served_client *c = s->items; c <= s->items + CLIENTS_FEW; c++) {
		if (c->client.tag == 0 || client_set_has(except, c->client.tag))
			continue;
		const uint32_t age_s = now_s - c->at_s;
		if (age_s < least_s && client_counts_after(c->client, age_s))
			least_s = age_s;
	}
	return least_s;
}
