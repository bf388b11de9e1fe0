"""A real OpenLDAP server with TLS, a few users and their groups."""

import subprocess
from contextlib import asynccontextmanager

from molecule.model.settings.ldap_settings import LdapSettings
from tests.connectors import programs
from tests.connectors.rabbitmq_server import write_certificates
from tests.ports import free_ports

PASSWORD = "directory pässword"
BASE = "dc=example,dc=test"
_CONFIG = f"""include /etc/ldap/schema/core.schema
include /etc/ldap/schema/cosine.schema
include /etc/ldap/schema/nis.schema
modulepath /usr/lib/ldap
moduleload back_mdb
TLSCertificateFile server.pem
TLSCertificateKeyFile server.key
# As in Active Directory, a bind with an empty password succeeds.
allow bind_anon_dn
database mdb
suffix {BASE}
directory .
security tls=1
access to attrs=userPassword by anonymous auth
access to * by dn.exact="cn=search,{BASE}" read by anonymous auth
"""


def _entry(rdn, *lines):
    return "\n".join([f"dn: {rdn},{BASE}", *lines])


def _person(rdn, *uids):
    lines = ["objectClass: person", "objectClass: uidObject", "sn: x", f"userPassword: {PASSWORD}"]
    return _entry(rdn, *lines, *(f"uid: {uid}" for uid in uids))


_ANNA = r"cn=Anna\, (ops),ou=people"
_ENTRIES = (
    f"dn: {BASE}\nobjectClass: domain",
    _entry("ou=people", "objectClass: organizationalUnit"),
    _entry("ou=groups", "objectClass: organizationalUnit"),
    _person("cn=search", "search"),
    _person(_ANNA, "Anna"),
    _person("cn=bo,ou=people", "bo"),
    _person("cn=cy,ou=people", "cy", "alias"),
    _person("cn=twin1,ou=people", "twin"),
    _person("cn=twin2,ou=people", "twin"),
    _entry("cn=admins,ou=groups", "objectClass: groupOfNames", f"member: {_ANNA},{BASE}"),
    _entry("cn=Night Shift,ou=groups", "objectClass: posixGroup", "gidNumber: 1", "memberUid: bo"),
)


@asynccontextmanager
async def running():
    """Run a server that offers StartTLS on `port`, and LDAPS at `ldaps_url`."""
    urls = []

    def arguments(folder, port):
        write_certificates(folder)
        (folder / "slapd.conf").write_text(_CONFIG)
        (folder / "password").write_text(f"{PASSWORD}\n", "utf-8")
        load = (programs.path_of("slapd"), "-T", "add", "-f", "slapd.conf")
        subprocess.run(load, input=("\n\n".join(_ENTRIES) + "\n").encode(), cwd=folder, check=True)
        tls_port = next(other for other in free_ports(2) if other != port)
        urls.extend([f"ldaps://127.0.0.1:{tls_port}", f"ldap://127.0.0.1:{port}"])
        return "-f", "slapd.conf", "-d", "none", "-h", " ".join(urls)

    async with programs.running("slapd", "slapd", arguments, programs.accepts) as server:
        server.ldaps_url, server.url = urls
        yield server


def settings(server, **changes):
    defaults = {
        "urls": (server.url,),
        "ca": str(server.folder / "ca.pem"),
        "bind_dn": f"cn=search,{BASE}",
        "bind_password": f"file:{server.folder / 'password'}",
        "user_base": f"ou=people,{BASE}",
        "group_base": f"ou=groups,{BASE}",
        "admin_group": "admins",
        "timeout_ms": 60_000,
    }
    return LdapSettings(**defaults | changes)
