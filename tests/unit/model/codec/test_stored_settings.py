"""The bytes of an environment's settings depend only on the order that a process can see."""

from molecule.model.codec import stored_settings


def test_only_the_fields_inside_a_value_keep_their_order():
    own = {"values": {"z": {"Nm": 1, "Adr": [{"y": 1, "x": 2}]}, "a": 1}, "connections": {}}
    written = b'"connections":{},%b"values":{"a":1,"z":{"Nm":1,"Adr":[{"y":1,"x":2}]}}'
    sites = b'"sites":{"s":{%b}},' % (written % b"")
    assert stored_settings.encode(own | {"sites": {"s": own}}) == b"{%b}" % (written % sites)
