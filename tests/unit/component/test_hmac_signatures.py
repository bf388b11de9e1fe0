"""HMAC signatures of HTTP requests: well-known senders, and invalid signatures."""

import base64

import pytest

from molecule.component.http.hmac_signatures import Signature
from molecule.component.http.listener_protocols import RawRequest
from molecule.model.errors import InvalidConfig, Unauthenticated

NOW_MS = 1_531_420_618_000
SLACK_BODY = (
    b"token=xyzz0WbapA4vBCDEFasx0q6G&team_id=T1DC2JH3J&team_domain=testteamnow"
    b"&channel_id=G8PSS9T3V&channel_name=foobar&user_id=U2CERLKJA&user_name=roadrunner"
    b"&command=%2Fwebhook-collect&text=&response_url=https%3A%2F%2Fhooks.slack.com%2Fcommands"
    b"%2FT1DC2JH3J%2F397700885554%2F96rGlfmibIGlgcZRskXaIFfN"
    b"&trigger_id=398738663015.47445629121.803a0bc887a14d10d2c447fce8b6703c"
)
STAMPED = Signature("x-signature", timestamp="x-at")


def check(signature: Signature, came: RawRequest, *keys: bytes, now_ms: int = NOW_MS) -> None:
    signature.check(came, keys, now_ms=now_ms, tolerance_ms=300_000)


def signed(body: bytes = b"{}", *, at: str = "1531420618", key: bytes = b"key") -> RawRequest:
    headers = {"x-at": at}
    return RawRequest(
        {**headers, "x-signature": STAMPED.sign(RawRequest(headers, body), key)}, body
    )


@pytest.mark.parametrize("encoding", ["hex", "base64"])
def test_a_prefix_may_hold_a_blank(encoding: str) -> None:
    signature = Signature("authorization", prefix="HMAC ", encoding=encoding)
    header = signature.sign(RawRequest({}, b"{}"), b"key")
    assert header.startswith("HMAC ")
    check(signature, RawRequest({"authorization": header}, b"{}"), b"key")
    with pytest.raises(Unauthenticated):
        check(signature, RawRequest({"authorization": header}, b"{} "), b"key")


@pytest.mark.parametrize(
    ("signature", "came", "key"),
    [
        # From the documentation of GitHub, Slack and Standard Webhooks.
        (
            Signature("X-Hub-Signature-256", prefix="sha256="),
            RawRequest(
                {
                    "x-hub-signature-256": "sha256="
                    "757107ea0eb2509fc211221cce984b8a37570b6d7586c22c46f4379c8b043e17"
                },
                b"Hello, World!",
            ),
            b"It's a Secret to Everybody",
        ),
        (
            Signature(
                "x-slack-signature",
                prefix="v0=",
                timestamp="x-slack-request-timestamp",
                signed="v0:{x-slack-request-timestamp}:{body}",
            ),
            RawRequest(
                {
                    "x-slack-request-timestamp": "1531420618",
                    "x-slack-signature": "v0="
                    "a2114d57b48eac39b9ad189dd8316235a7b4a8d21a10bd27519666489c69b503",
                },
                SLACK_BODY,
            ),
            b"8f742231b10e8888abcd99yyyzzz85a5",
        ),
        (
            Signature(
                "webhook-signature",
                prefix="v1,",
                encoding="base64",
                timestamp="webhook-timestamp",
                signed="{webhook-id}.{webhook-timestamp}.{body}",
            ),
            RawRequest(
                {
                    "webhook-id": "msg_p5jXN8AQM9LWM0D4loKWxJek",
                    "webhook-timestamp": "1614265330",
                    "webhook-signature": "v1,bm9ldHUjKzFob2VudXRob2VodWUzMjRvdWVvdW9ldQo= "
                    "v1,g0hM9SsE+OTPJTGt/tmIKtSyZlE3uFJELVlNIOLJ1OE=",
                },
                b'{"test": 2432232314}',
            ),
            base64.b64decode("MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw"),
        ),
    ],
    ids=["github", "slack", "standard-webhooks"],
)
def test_well_known_senders_are_known(signature: Signature, came: RawRequest, key: bytes) -> None:
    now_ms = int(came.headers.get("webhook-timestamp", "1531420618")) * 1000
    check(signature, came, b"the new key", key, now_ms=now_ms)
    with pytest.raises(Unauthenticated, match="does not match this request"):
        check(signature, RawRequest(came.headers, came.body + b" "), key, now_ms=now_ms)
    with pytest.raises(Unauthenticated, match="does not match this request"):
        check(signature, came, key + b"!", now_ms=now_ms)


@pytest.mark.parametrize("at", ["1531420318", "1531420918000", "2018-07-12T18:36:58Z"])
def test_a_recent_signature_is_accepted(at: str) -> None:
    check(STAMPED, signed(at=at), b"key")


@pytest.mark.parametrize("at", ["1531420317", "1531420919", "", "soon", "9" * 400, "-1"])
def test_a_timestamp_outside_the_tolerance_is_refused(at: str) -> None:
    with pytest.raises(Unauthenticated, match="too far from the current time"):
        check(STAMPED, signed(at=at), b"key")


def test_an_old_signature_does_not_match_a_new_timestamp() -> None:
    old = signed(at="1531000000")
    with pytest.raises(Unauthenticated, match="does not match this request"):
        check(STAMPED, RawRequest({**old.headers, "x-at": "1531420618"}, old.body), b"key")


@pytest.mark.parametrize("lacks", ["x-at", "x-signature"])
def test_a_missing_header_is_told_by_its_name(lacks: str) -> None:
    came = signed()
    left = {name: text for name, text in came.headers.items() if name != lacks}
    with pytest.raises(Unauthenticated, match=lacks):
        check(STAMPED, RawRequest(left, came.body), b"key")


@pytest.mark.parametrize("told", ["", " ", "sha256=", "ü", "0" * 64])
def test_a_malformed_signature_is_refused(told: str) -> None:
    came = RawRequest({**signed().headers, "x-signature": told}, b"{}")
    with pytest.raises(Unauthenticated):
        check(STAMPED, came, b"key")


def test_without_a_key_nobody_is_let_in() -> None:
    with pytest.raises(Unauthenticated):
        check(STAMPED, signed())


@pytest.mark.parametrize(
    ("settings", "what"),
    [
        ({"header": ""}, "signature is missing"),
        ({"header": "x y"}, "signature: must be a valid HTTP header name"),
        ({"signed": "{x-at}"}, "must contain {body}"),
        ({"signed": "{body}{body}"}, "once"),
        ({"signed": "{body}", "timestamp": "x-at"}, "must contain {x-at}"),
        ({"signed": "{body}{a b}"}, "or a header name"),
        ({"encoding": "octal"}, "encoding"),
        ({"algorithm": "md5"}, "algorithm"),
    ],
)
def test_insecure_signature_settings_are_refused(settings: dict[str, str], what: str) -> None:
    with pytest.raises(InvalidConfig, match=what):
        Signature(**{"header": "x-signature", **settings})
