"""The conformance rules for `edi`."""

from molecule.sdk import Reply
from molecule.sdk import testing as kit
from tests.connectors.edi.test_edi import INVOICE, Shop, edifact, functional, x12


class TestEdi(kit.Conformance):
    connectors = ("edi",)
    not_applicable = {"step_login": "The transport process logs in with its own connection."}

    async def round_trip(self):
        numbers = list(map(str, kit.SAMPLE_NUMBERS))
        body = f"MSG*{kit.SAMPLE_TEXT}~QTY*{'*'.join(numbers)}~BIN*4*~*\n:~"
        shop = Shop(charset="utf-8")
        await shop.run("send", await shop.run("receive", x12(f"ST*850*0001~{body}SE*5*0001~")))
        yield kit.RoundTrip(body, last_sent(shop).split("ST*850*0001~")[1].split("SE*5")[0])

        escaped = kit.SAMPLE_TEXT.replace("'", "?'").replace("+", "?+")
        body = f"FTX+{escaped}'QTY+{':'.join(numbers)}'"
        shop = Shop(standard="edifact", version="UNOW:4")
        await shop.run("send", await shop.run("receive", edifact(f"UNH+1+ORDERS'{body}UNT+4+1'")))
        yield kit.RoundTrip(body, last_sent(shop).split("ORDERS'")[1].split("UNT+4")[0])

    async def refusal(self):
        async def exchange():
            shop = Shop()
            await shop.run("send", INVOICE)
            answer = functional("AK1*IN*1~AK2*810*0001~AK3*BIG*2**8~AK5*R*5~AK9*R*1*1*0~")
            return Reply(tuple(await shop.run("receive", answer)), failed_records=shop.failed)

        yield kit.Refusal(exchange(), "AK3*BIG*2**8")


def last_sent(shop):
    return list(shop.started.values())[-1].decode()
