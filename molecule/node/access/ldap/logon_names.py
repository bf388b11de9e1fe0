"""Find Active Directory users by the names with a domain that Windows accepts."""

import re
from typing import Final

from molecule.model.settings.ldap_settings import LdapSettings
from molecule.node.access.ldap.connection import Connection, Entry, build_filter

_DOMAIN_SUFFIX: Final = re.compile(r"(?:(?<!\\),\s*dc=[\w-]+)+$")
_DOWN_LEVEL_NAME: Final = "msDS-PrincipalName"
"""The server computes this attribute, so a filter cannot use it."""


def find_qualified(connection: Connection, settings: LdapSettings, typed_name: str) -> list[Entry]:
    r"""Return the entries for `DOMAIN\name` or the implicit UPN `name@dns.domain`.

    Invariant: the entry is in that domain, so a namesake from another one cannot lock it.
    """
    is_down_level = "\\" in typed_name
    if is_down_level:
        domain, _, name = typed_name.lower().partition("\\")
    else:
        name, _, domain = typed_name.lower().rpartition("@")
    if not name or not domain:
        return []
    schema = settings.search_schema
    where = build_filter(schema.user_filter, user=name)

    def is_in_domain(entry: Entry) -> bool:
        labels = _dns_labels(entry.dn)
        if domain == ".".join(labels):
            return True
        if not is_down_level:
            return False
        results = connection.search(entry.dn, where, _DOWN_LEVEL_NAME)
        netbios = [value.lower().partition("\\")[0] for one in results for value in one.values]
        return domain in (netbios or labels[:1])

    entries = connection.search(settings.user_base, where, schema.user_attribute)
    return list(filter(is_in_domain, entries))


def _dns_labels(dn: str) -> list[str]:
    suffix = _DOMAIN_SUFFIX.search(dn.lower())
    return [part.partition("=")[2] for part in suffix[0].split(",")[1:]] if suffix else []
