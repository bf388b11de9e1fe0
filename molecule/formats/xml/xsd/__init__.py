"""The model of XML Schema that SOAP and named schemas share."""
