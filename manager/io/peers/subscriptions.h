// Accepts muxes and agents, and sends them their updates.
#pragma once

#include "manager/io/service.h"

void subscriptions_on_request(struct peer *p, const struct message *m);
void subscriptions_on_read_barrier(struct peer *p); // that it waited for
void subscriptions_on_ack(struct peer *p, uint64_t version, uint64_t lease_version);
void subscriptions_forget_peer(struct peer *p, const char *why);
void subscriptions_pump_muxes(struct server *s);
void subscriptions_send(struct peer *p); // what is due to it

void subscriptions_allow_silence(struct peer *p, uint32_t n_changes); // while it takes in an update of so many
uint32_t subscriptions_ping_pause_ms(const struct peer *p); // to announce with the next ping (conn.h)

extern const struct service subscriptions_hooks;
