"""A shop and a recording bank, which run in a pod and need only the standard library.

Each line of standard input is a JSON object. One with `host`, `ca` and `prefix` starts the shop,
and an empty one stops it. Each line of standard output is an event.

The shop sends four orders a second through the Service, and never retries. Half of them use a new
connection and get `202`. The others use a kept connection and wait for the payment.
"""

import collections
import http.client
import http.server
import itertools
import json
import select
import ssl
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from typing import Final

BANK_PORT: Final = 8099
_PAUSE_S: Final = 0.25
_PAYMENT_S: Final = 0.3
_TIMEOUT_S: Final = 10.0
_output_lock: Final = threading.Lock()


def _emit(event: str, **fields: object) -> None:
    with _output_lock:
        sys.stdout.write(json.dumps({"event": event, **fields}) + "\n")
        sys.stdout.flush()


class _Bank(http.server.BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers["content-length"]))
        _emit("paid", order=json.loads(body)["id"])
        time.sleep(_PAYMENT_S)
        self.send_response(204)
        self.end_headers()

    def log_message(self, *_: object) -> None:
        """Log nothing."""


class _Shop:
    def __init__(self, host: str, ca: str, prefix: str) -> None:
        self._host, self._prefix = host, prefix
        self._tls = ssl.create_default_context(cadata=ca)
        self._idle: collections.deque[http.client.HTTPSConnection] = collections.deque()
        self.stopping = threading.Event()

    def run(self) -> None:
        with ThreadPoolExecutor(int(4 * _TIMEOUT_S / _PAUSE_S)) as pool:
            for number in itertools.count():
                pool.submit(self._order, f"{self._prefix}-{number}", waits=number % 2 == 1)
                if self.stopping.wait(_PAUSE_S):
                    break
        for connection in self._idle:
            connection.close()
        _emit("stopped")

    def _order(self, order: str, *, waits: bool) -> None:
        process = "pay-now" if waits else "pay"
        headers = {"content-type": "application/json", "idempotency-key": order}
        connection = self._connection(may_reuse=waits)
        _emit("sent", order=order, process=process)
        try:
            connection.request("POST", f"/in/prod/{process}", json.dumps({"id": order}), headers)
            response = connection.getresponse()
            body = response.read().decode(errors="replace")
        except (OSError, http.client.HTTPException) as error:
            connection.close()
            _emit("answered", order=order, status=0, body=repr(error), execution="")
            return
        execution = response.getheader("molecule-execution", "")
        _emit("answered", order=order, status=response.status, body=body[:300], execution=execution)
        if waits:
            self._idle.append(connection)
        else:
            connection.close()

    def _connection(self, *, may_reuse: bool) -> http.client.HTTPSConnection:
        """Reuse a connection unless the server has closed it, as every HTTP client does."""
        while may_reuse:
            try:
                connection = self._idle.popleft()
            except IndexError:
                break
            if connection.sock and not select.select([connection.sock], [], [], 0)[0]:
                return connection
            connection.close()
        return http.client.HTTPSConnection(self._host, timeout=_TIMEOUT_S, context=self._tls)


def main() -> None:
    """Serve until standard input ends."""
    bank = http.server.ThreadingHTTPServer(("", BANK_PORT), _Bank)
    bank.socket.listen(256)
    threading.Thread(target=bank.serve_forever, daemon=True).start()
    _emit("listening")
    shop = None
    try:
        for line in sys.stdin:
            if settings := json.loads(line):
                shop = _Shop(**settings)
                threading.Thread(target=shop.run, daemon=True).start()
            elif shop is not None:
                shop.stopping.set()
    finally:
        if shop is not None:
            shop.stopping.set()


if __name__ == "__main__":
    main()
