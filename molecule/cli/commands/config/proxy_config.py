"""Generate HAProxy and nginx configuration that sends requests only to ready nodes.

Both verify each node by the name NODE.CLUSTER.molecule, which every certificate from the cluster's
CA contains. Neither repeats a request that a node may have received. Standby nodes are backup
servers until their location is active. They then get every request, because a primary that was cut
off and replaced still reports that it is ready.
"""

from collections.abc import Collection, Mapping
from typing import Final

from molecule.client.routes import READINESS_PATH

_FIRST_RELAY_PORT: Final = 17_443
_ACTIVE: Final = f"{READINESS_PATH}?location=active"


def haproxy(cluster: str, nodes: Mapping[str, str], *, standby: Collection[str], port: int) -> str:
    """Return a complete `haproxy.cfg`. `nodes` maps node names to HTTPS addresses."""
    backends, rule = _haproxy_backend(cluster, "nodes", nodes, standby, READINESS_PATH), ""
    if promoted := {node: address for node, address in nodes.items() if node in standby}:
        backends += _haproxy_backend(cluster, "promoted", promoted, (), _ACTIVE)
        rule = f"    use_backend {cluster}-promoted if {{ nbsrv({cluster}-promoted) gt 0 }}\n"
    return f"""\
global
    user haproxy
    group haproxy
    maxconn 4096

defaults
    mode http
    timeout connect 2s
    timeout check 2s
    timeout http-request 30s
    timeout client 75s
    timeout server 75s
    retries 3
    option redispatch 1

frontend {cluster}
    bind :{port} ssl crt /etc/haproxy/public.pem
    http-request set-header X-Forwarded-For %[src]
{rule}    default_backend {cluster}-nodes
{backends}"""


def _haproxy_backend(
    cluster: str, name: str, nodes: Mapping[str, str], standby: Collection[str], probe: str
) -> str:
    servers = "".join(
        f"    server {node} {address} verifyhost {node}.{cluster}.molecule"
        f"{_backup(node, standby)}\n"
        for node, address in nodes.items()
    )
    return f"""
backend {cluster}-{name}
    balance roundrobin
    option allbackups
    option httpchk
    http-check send meth GET uri {probe} ver HTTP/1.1 hdr Host localhost
    default-server ssl ssl-min-ver TLSv1.3 verify required ca-file /etc/haproxy/molecule-ca.pem
    default-server check inter 1s fall 2 rise 1 init-addr libc,none
{servers}"""


def nginx(cluster: str, nodes: Mapping[str, str], *, standby: Collection[str], port: int) -> str:
    """Return a file for nginx's `conf.d`. `nodes` maps node names to HTTPS addresses."""
    relays = {node: f"127.0.0.1:{at}" for at, node in enumerate(nodes, _FIRST_RELAY_PORT)}
    servers = "".join(
        f"    server {relay} fail_timeout=2s{_backup(node, standby)};\n"
        for node, relay in relays.items()
    )
    sections = [
        _nginx_node(f"{node}.{cluster}.molecule", address, relays[node])
        for node, address in nodes.items()
    ]
    if promoted := [node for node in nodes if node in standby]:
        # An upstream has only two priorities, so the usual servers move behind one more relay.
        usual_port = _FIRST_RELAY_PORT + len(nodes)
        sections.append(_nginx_fallback(f"molecule-{cluster}-nodes", servers, usual_port))
        servers = ""
        for at, node in enumerate(promoted, usual_port + 1):
            servers += f"    server 127.0.0.1:{at} fail_timeout=5s;\n"
            sections.append(_nginx_relay(f"{node}.{cluster}.molecule", f"127.0.0.1:{at}", _ACTIVE))
        servers += f"    server 127.0.0.1:{usual_port} max_fails=0 backup;\n"
    return f"""\
# nginx has no active health checks, so each node has a relay on loopback that asks /readyz first.
# If the node is not ready, the relay closes the connection, and the next relay gets the request.
upstream molecule-{cluster} {{
{servers}}}
server {{
    listen {port} ssl;
    ssl_protocols TLSv1.2 TLSv1.3;
    ssl_certificate /etc/nginx/public.pem;
    ssl_certificate_key /etc/nginx/public.pem;
    client_max_body_size 64m;
    location / {{
        proxy_pass http://molecule-{cluster};
        proxy_http_version 1.1;
        proxy_set_header Host $http_host;
        proxy_set_header X-Forwarded-For $remote_addr;
        proxy_buffering off;
        proxy_read_timeout 80s;
        proxy_next_upstream error non_idempotent;
    }}
}}
""" + "".join(sections)


def _backup(node: str, standby: Collection[str]) -> str:
    return " backup" if node in standby else ""


def _nginx_fallback(name: str, servers: str, port: int) -> str:
    return f"""\
upstream {name} {{
{servers}}}
server {{
    listen 127.0.0.1:{port};
    access_log off;
    client_max_body_size 0;
    location / {{
        proxy_pass http://{name};
        proxy_http_version 1.1;
        proxy_set_header Host $http_host;
        proxy_buffering off;
        proxy_read_timeout 80s;
        proxy_next_upstream error non_idempotent;
    }}
}}
"""


def _nginx_node(name: str, address: str, listen: str) -> str:
    return f"""\
upstream {name} {{
    server {address} max_fails=0;
    keepalive 32;
}}
{_nginx_relay(name, listen, READINESS_PATH)}"""


def _nginx_relay(name: str, listen: str, probe: str) -> str:
    return f"""\
server {{
    listen {listen};
    access_log off;
    client_max_body_size 0;
    proxy_http_version 1.1;
    proxy_connect_timeout 2s;
    proxy_ssl_protocols TLSv1.3;
    proxy_ssl_verify on;
    proxy_ssl_trusted_certificate /etc/nginx/molecule-ca.pem;
    location / {{
        auth_request /.ready;
        error_page 500 = @not_ready;
        proxy_pass https://{name};
        proxy_set_header Host $http_host;
        proxy_set_header Connection "";
        proxy_buffering off;
        proxy_read_timeout 75s;
    }}
    location = /.ready {{
        internal;
        proxy_pass https://{name}{probe};
        proxy_method HEAD;
        proxy_pass_request_headers off;
        proxy_pass_request_body off;
        proxy_set_header Content-Length "";
        proxy_set_header Connection "";
        proxy_read_timeout 2s;
    }}
    location @not_ready {{
        return 444;
    }}
}}
"""
