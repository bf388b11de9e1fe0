"""The `hubspot` connector."""

from dataclasses import replace

from molecule import sdk
from molecule.connectors.hubspot.client import HubSpot
from molecule.connectors.hubspot.sync_side import HubSpotSide
from molecule.sdk import Config, Example, Field
from molecule.sdk.http import JsonApi


def _cautions(settings: Config) -> tuple[str, ...]:
    if not (settings.optional_text("token_url") or "").endswith("/oauth/v1/token"):
        return ()
    message = (
        "token_url: HubSpot retires /oauth/v1/token on 16 February 2027; use /oauth/2026-03/token"
    )
    return (message,)


@sdk.connector(
    "hubspot",
    replace(
        JsonApi.spec(
            title="HubSpot",
            category="applications",
            icon="building-2",
            search_terms=("crm", "contact", "deal"),
            summary="A HubSpot account.",
            fields={
                "base_url": Field.text("URL of HubSpot's API.", default="https://api.hubapi.com"),
                "auth": Field.any(
                    "How to sign in: `bearer` for a service key, or `oauth2.refresh_token` with "
                    "`as: form` for a public app. See [OAuth2](../connectors/http.md#oauth2).",
                    default={"type": "bearer"},
                ),
                "credential": Field.credential(
                    "The service key, or an app's access token or client secret."
                ),
                "api_version": Field.text("Dated version of HubSpot's API.", default="2026-03"),
            },
            cautions=_cautions,
            example=Example(config='{credential: "env:HUBSPOT"}'),
        ),
        is_shared=True,
        network=sdk.Network(urls=("base_url",), counts_only_content=True),
        maturity="mock",
    ),
)
class HubSpotConnector(HubSpot):
    """Adds the side of a sync, which is built on the client."""

    sync_side = HubSpotSide
