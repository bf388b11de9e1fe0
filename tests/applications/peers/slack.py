"""Slack's Web API, which reports every error with status 200 and ignores unknown arguments."""

import time
from typing import Any

from aiohttp import web

from tests.applications.mock_peer import MockPeer, Refusal, bearer_token, hmac_sha256, json_bytes
from tests.applications.peer import Delivery, Record, Sample

CHANNEL = "C0GENERAL"
_CLOSED: dict[str, Record] = {
    "users": {"deleted": True},
    "channels": {"is_archived": True, "is_private": True},
    "usergroups": {"date_delete": 1_700_000_000},
}


def _error(code: str) -> Refusal:
    return Refusal(200, {"ok": False, "error": code})


class Slack(MockPeer):
    origins = ("https://slack.com",)
    credentials = {"token": "xoxb-peer"}
    samples = {
        "users": Sample(
            lambda n: {"real_name": f"User {n}", "profile": {"email": f"u+{n}@example.com"}},
            key="profile.email",
            change={"real_name": "Renamed"},
            count=405,
        ),
        "channels": Sample(
            lambda n: {"name": f"project-{n}"}, key="name", change={"is_archived": True}, count=405
        ),
        "usergroups": Sample(
            lambda n: {"name": f"Team {n}", "handle": f"team-{n}", "description": "On call"},
            key="handle",
            change={"description": "Retired"},
            count=7,
        ),
        "messages": Sample(
            lambda n: {"text": f"Message {n}"},
            key="text",
            change={"text": "Edited"},
            count=405,
            id="ts",
            params={"channel": CHANNEL},
        ),
    }
    fails_after_posting = False

    def new_id(self, record: str, number: int) -> str:
        return f"1767225600.{number:06}" if record == "messages" else f"{record[0].upper()}{number}"

    async def seed(self, record: str, values: list[Record]) -> None:
        for index, one in enumerate(values):
            self.insert(record, one | (_CLOSED.get(record, {}) if index % 3 == 2 else {}))

    async def handle(self, request: web.BaseRequest) -> Record:
        if bearer_token(request) != "xoxb-peer":
            raise _error("invalid_auth")
        method, arguments = request.path.removeprefix("/api/"), dict[str, Any](request.query)
        if request.method == "POST" and request.content_type == "application/json":
            return {"ok": True, **self._write(method, await request.json())}
        return {"ok": True, **self._read(method, arguments | dict(await request.post()))}

    def _read(self, method: str, sent: Record) -> Record:
        match method:
            case "auth.test":
                return {"team": "Demo"}
            case "users.list":
                return self._page("members", self.tables["users"], sent)
            case "users.info":
                return {"user": self._row("users", sent.get("user"), "user_not_found")}
            case "users.lookupByEmail":
                for user in self.tables["users"]:
                    if user["profile"]["email"] == sent.get("email") and not user.get("deleted"):
                        return {"user": user}
                raise _error("users_not_found")
            case "conversations.list":
                has_private = "private_channel" in sent.get("types", "").split(",")
                rows = [
                    c for c in self.tables["channels"] if has_private or not c.get("is_private")
                ]
                return self._page("channels", rows, sent)
            case "conversations.info":
                return {"channel": self._row("channels", sent.get("channel"), "channel_not_found")}
            case "conversations.history":
                self._check_channel(sent)
                ends = sent.get("oldest", "0"), sent.get("latest", "9")
                rows = [
                    row
                    for row in self.tables["messages"][::-1]
                    if ends[0] < row["ts"] < ends[1] or (row["ts"] in ends and "inclusive" in sent)
                ]
                return self._page("messages", [x for x in rows if "thread_ts" not in x], sent)
            case "conversations.replies":
                self._check_channel(sent)
                first = self._row("messages", sent.get("ts"), "thread_not_found")
                replies = [x for x in self.tables["messages"] if x.get("thread_ts") == first["ts"]]
                return self._page("messages", [first, *replies], sent)
            case "usergroups.list":
                has_all = sent.get("include_disabled") in ("1", "true")
                rows = self.tables["usergroups"]
                return {"usergroups": [row for row in rows if has_all or "date_delete" not in row]}
        raise _error("unknown_method")

    def _write(self, method: str, sent: Record) -> Record:
        def only(*names: str) -> Record:
            return {name: sent[name] for name in names if name in sent}

        match method:
            case "auth.test":
                return {"team": "Demo"}
            case "conversations.create":
                if any(row["name"] == sent["name"] for row in self.tables["channels"]):
                    raise _error("name_taken")
                return {"channel": self.insert("channels", only("name", "is_private"))}
            case "conversations.rename":
                row = self._row("channels", sent.get("channel"), "channel_not_found")
                return {"channel": self.update("channels", row, only("name"))}
            case "usergroups.create":
                return {
                    "usergroup": self.insert("usergroups", only("name", "handle", "description"))
                }
            case "usergroups.update":
                row = self._row("usergroups", sent.get("usergroup"), "invalid_arguments")
                values = only("name", "handle", "description")
                return {"usergroup": self.update("usergroups", row, values)}
            case "chat.postMessage":
                self._check_channel(sent)
                row = self.insert("messages", only("text", "thread_ts", "blocks"))
                if self.fails_after_posting:
                    raise _error("fatal_error")
                return {"channel": CHANNEL, "ts": row["ts"], "message": row}
            case "chat.update":
                self._check_channel(sent)
                row = self._row("messages", sent.get("ts"), "message_not_found")
                self.update("messages", row, {"blocks": []} | only("text", "blocks"))
                return {"channel": CHANNEL, "ts": row["ts"], "message": {"text": row["text"]}}
        raise _error("unknown_method")

    def _check_channel(self, sent: Record) -> None:
        if sent.get("channel") != CHANNEL:
            raise _error("channel_not_found")

    def _row(self, record: str, record_id: Any, code: str) -> Record:
        if (row := self.find(record, record_id)) is None:
            raise _error(code)
        return row

    def _page(self, name: str, rows: list[Record], sent: Record) -> Record:
        """Return a page, which may be shorter than `limit` without being the last."""
        start = int(sent.get("cursor", "at=0").removeprefix("at="))
        end = start + min(int(sent.get("limit", 100)), 150)
        cursor = f"at={end}" if end < len(rows) else ""
        return {name: rows[start:end], "response_metadata": {"next_cursor": cursor}}

    def delivery(self, webhook: str, secret: str, url: str) -> Delivery:
        event = {"type": "event_callback", "event_id": "Ev1", "event": {"type": "app_mention"}}
        return _signed(secret, event)

    def handshake(self, webhook: str, secret: str, url: str) -> Delivery:
        return _signed(secret, {"type": "url_verification", "challenge": "c4a11"}, b"c4a11")


def _signed(secret: str, event: Record, reply: bytes | None = None) -> Delivery:
    body, time_s = json_bytes(event), int(time.time())
    headers = {
        "Content-Type": "application/json",
        "X-Slack-Request-Timestamp": str(time_s),
        "X-Slack-Signature": "v0=" + hmac_sha256(secret, b"v0:%d:%b" % (time_s, body)),
    }
    return Delivery(body, headers, reply=reply)


PEER = Slack
