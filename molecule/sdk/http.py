"""The kit for connectors to JSON APIs."""

from molecule.connector_base.http.api_operations import (
    ApiStep,
    BatchUpsert,
    Describe,
    Download,
    ObjectField,
    Read,
    Rejection,
    Write,
)
from molecule.connector_base.http.api_paging import PageCheck, PagedRead, Paging
from molecule.connector_base.http.api_requests import api_request
from molecule.connector_base.http.json_api import (
    JsonApi,
    Response,
    reclassified,
    server_time_ms,
    standalone_call,
    unexpected_response,
)
from molecule.connector_base.http.messages import sanitize_path, with_query
from molecule.connector_base.http.oauth2.service_accounts import service_account_signer
from molecule.connector_base.http.paginate import relative_path
from molecule.connector_base.http.responses.error_responses import check_not_web_page
from molecule.connector_base.http.responses.response_bodies import parse_body, parse_body_async
from molecule.connector_base.http.simple_requests import SAFE_METHODS
from molecule.connector_base.support.proxies import check as check_proxy
from molecule.connector_base.support.proxies import is_loopback
from molecule.connector_base.support.proxies import url_with_login as proxy_url
from molecule.connector_base.support.tls import create_context as create_tls_context

__all__ = [
    "SAFE_METHODS",
    "ApiStep",
    "BatchUpsert",
    "Describe",
    "Download",
    "JsonApi",
    "ObjectField",
    "PageCheck",
    "PagedRead",
    "Paging",
    "Read",
    "Rejection",
    "Response",
    "Write",
    "api_request",
    "check_not_web_page",
    "check_proxy",
    "create_tls_context",
    "is_loopback",
    "parse_body",
    "parse_body_async",
    "proxy_url",
    "reclassified",
    "relative_path",
    "sanitize_path",
    "server_time_ms",
    "service_account_signer",
    "standalone_call",
    "unexpected_response",
    "with_query",
]
EXPERIMENTAL = ("PageCheck",)
