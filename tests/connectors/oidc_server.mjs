// Serves the npm package oidc-provider over HTTPS on 127.0.0.1.
// Arguments: the folder in which the package is installed, and the port.
// The working directory contains settings.json, server.pem and server.key.
import { readFileSync } from "node:fs";
import { createServer } from "node:https";
import { createRequire } from "node:module";
import { pathToFileURL } from "node:url";

const [installed, port] = process.argv.slice(2);
const entry = createRequire(`${installed}/`).resolve("oidc-provider");
const { default: Provider } = await import(pathToFileURL(entry));
const { clients, groups, jwks, audience } = JSON.parse(readFileSync("settings.json"));

const provider = new Provider(`https://127.0.0.1:${port}`, {
  clients,
  jwks,
  claims: { openid: ["sub"], profile: ["groups"], email: ["email", "email_verified"] },
  pkce: { required: () => true },
  findAccount: (_context, sub) => ({
    accountId: sub,
    claims: () => ({ sub, groups: groups[sub], email: `${sub}@example.com`, email_verified: true }),
  }),
  extraTokenClaims: (_context, token) => ({ groups: groups[token.accountId ?? token.clientId] }),
  features: {
    clientCredentials: { enabled: true },
    deviceFlow: { enabled: true },
    resourceIndicators: {
      getResourceServerInfo: () => ({ scope: "", audience, accessTokenFormat: "jwt" }),
    },
  },
});

const tls = { cert: readFileSync("server.pem"), key: readFileSync("server.key") };
createServer(tls, provider.callback()).listen(Number(port), "127.0.0.1");
