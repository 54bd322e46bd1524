// An OpenID provider on descriptor 3. Its arguments are its own URL and the client's redirect URL. It asks only for a name.

import { generateKeyPairSync, randomUUID } from "node:crypto";
import { createServer } from "node:http";
import Provider from "oidc-provider";

const GROUPS = { alice: ["staff", "network-admins"], bob: ["shop-developers"], carol: ["staff"], zoë: ["helpdesk"] };
GROUPS.dana = [...Array.from({ length: 199 }, () => randomUUID()), "shop-developers"]; // Entra sends up to 200, by their IDs.
const SCOPE = "openid email groups";

const [issuer, redirectUrl] = process.argv.slice(2);
const provider = new Provider(issuer, {
  clients: [{ client_id: "ananta", client_secret: process.env.CLIENT_SECRET, redirect_uris: [redirectUrl], post_logout_redirect_uris: [new URL("..", redirectUrl).href] }],
  claims: { openid: ["sub"], email: ["email", "email_verified"], groups: ["groups"] },
  conformIdTokenClaims: false,
  features: {
    devInteractions: { enabled: false },
    rpInitiatedLogout: { logoutSource: (context, form) => (context.body = `${form}<button form="op.logoutForm" name=logout value=yes>End the session</button>`) },
  },
  routes: { end_session: "/end_session" },
  jwks: { keys: [generateKeyPairSync("rsa", { modulusLength: 2048 }).privateKey.export({ format: "jwk" })] },
  findAccount: (_, name) => ({ accountId: name, claims: () => ({ sub: name, email: `${name}@example.org`, email_verified: true, groups: GROUPS[name] }) }),
});
const serveProtocol = provider.callback();

async function logIn(request, response) {
  const accountId = new URL(request.url, issuer).searchParams.get("name");
  if (!accountId) return response.setHeader("Content-Type", "text/html; charset=utf-8").end("<form><label>Name <input name=name></label></form>");
  const grant = new provider.Grant({ accountId, clientId: "ananta" });
  grant.addOIDCScope(SCOPE);
  await provider.interactionFinished(request, response, { login: { accountId }, consent: { grantId: await grant.save() } });
}

createServer((request, response) => (request.url.startsWith("/interaction/") ? logIn : serveProtocol)(request, response)).listen({ fd: 3 });
