"""Sign-on with oauth2-proxy and an OpenID provider."""
