"""Single sign-on: the client of an OpenID Connect provider, its tokens and the sign-in flows."""
