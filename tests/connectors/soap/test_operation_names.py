"""The names of imported SOAP operations stay distinct."""

from tests.connectors.soap.test_soap import WSDL, imported


def test_names_in_any_script_are_kept():
    text = WSDL.decode().replace('operation name="Place"', 'operation name="Создать"')
    text = text.replace('operation name="Double"', 'operation name="Удвоить"')
    operations = imported(text.encode()).api.operations
    for name in ("Создать", "Удвоить"):
        assert operations[name].binding["operation"] == name
    assert len(operations) == len(imported().api.operations)
