// Decides whose request it is, and provides the tokens of people who come through sign-on (request/sign_on.h).
#pragma once

#include "manager/clients/gateway/context.h"

// Finds the request's credentials: sets x->token, and x->sign_on if a proxy names the person. A token in Authorization
// comes first, then sign-on, then a cookie. On failure, returns false and fills *p with 401 or 403.
bool persons_identify(struct exchange *x, const struct sender *sender, struct problem *p);

// Makes the managers verify the proxy's token, and create the person's token unless it exists. Runs on a worker. On
// failure, returns false and fills *p.
bool persons_provide_token(struct api_call *api, const struct sign_on_claim *claim, const struct ip_addr *client,
                           struct problem *p);
