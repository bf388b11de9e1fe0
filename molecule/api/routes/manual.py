"""Serve the manual, so that the runbook links in alerts open without a documentation site.

The pages are public, because they contain no data of the cluster.
"""

import asyncio
import secrets
from html import escape
from itertools import pairwise
from pathlib import Path
from typing import Final

from fastapi import APIRouter
from starlette.responses import HTMLResponse, Response

from molecule.model.errors import NotFound
from molecule.support import manual

_STYLE: Final = (
    ":root{color-scheme:light dark}"
    "body{font:16px/1.5 system-ui,sans-serif;max-width:52em;margin:2em auto;padding:0 1em}"
    "pre{padding:.75em;overflow:auto;background:#8882}table{border-collapse:collapse}"
    "td,th{padding:.3em .6em;border:1px solid #8886;text-align:left}"
)


def router() -> APIRouter:
    """Build the router for `/docs`."""
    routes = APIRouter()

    @routes.get("/docs/{page:path}", include_in_schema=False)
    async def manual_page(page: str) -> Response:
        """Get a page of the manual as HTML."""
        body = await asyncio.to_thread(_render, page or "README.md")
        nonce = secrets.token_urlsafe(18)
        head = (
            '<!doctype html><html lang="en"><meta charset="utf-8">'
            '<meta name="viewport" content="width=device-width">'
            f'<title>{escape(Path(page).stem)} - Molecule</title><style nonce="{nonce}">'
        )
        policy = f"default-src 'none'; style-src 'nonce-{nonce}'; frame-ancestors 'none'"
        return HTMLResponse(
            f"{head}{_STYLE}</style>{body}</html>", headers={"content-security-policy": policy}
        )

    return routes


def _render(page: str) -> str:
    # Most gateways never serve a page, so they do not pay for this import.
    from markdown_it import MarkdownIt

    if (text := manual.read(page)) is None:
        raise NotFound("the manual has no such page; see /docs/README.md")
    markdown = MarkdownIt("js-default")  # This preset has tables, and escapes HTML.
    tokens = markdown.parse(text)
    for token, following in pairwise(tokens):
        if token.type == "heading_open":
            token.attrSet("id", manual.anchor(following.content))
    return str(markdown.renderer.render(tokens, markdown.options, {}))
