# Written by `molecule connector import`. A re-import keeps only `source` and `overrides`.
# To change an effect class, add:  overrides: {OPERATION: {effect: idempotent}}
protocol: soap
title: Shop
source:
  location: orders.wsdl
settings:
  documents:
    service.wsdl: "<definitions xmlns=\"http://schemas.xmlsoap.org/wsdl/\" xmlns:o=\"urn:orders\" xmlns:xs=\"http://www.w3.org/2001/XMLSchema\" xmlns:soap=\"http://schemas.xmlsoap.org/wsdl/soap/\" xmlns:soap12=\"http://schemas.xmlsoap.org/wsdl/soap12/\" targetNamespace=\"urn:orders\">\n  <types>\n    <xs:schema targetNamespace=\"urn:orders\"><xs:include schemaLocation=\"import-1.xml\"/></xs:schema>\n  </types>\n  <message name=\"PlaceIn\"><part name=\"parameters\" element=\"o:Place\"/></message>\n  <message name=\"PlaceOut\"><part name=\"parameters\" element=\"o:PlaceResponse\"/></message>\n  <message name=\"Headers\"><part name=\"tenant\" element=\"o:Tenant\"/></message>\n  <message name=\"Refusal\"><part name=\"fault\" element=\"o:OutOfStock\"/></message>\n  <message name=\"DoubleIn\"><part name=\"number\" type=\"xs:int\"/></message>\n  <message name=\"DoubleOut\"><part name=\"result\" type=\"xs:int\"/></message>\n  <portType name=\"Orders\">\n    <operation name=\"Place\">\n      <documentation>Place an order.</documentation>\n      <input message=\"o:PlaceIn\"/><output message=\"o:PlaceOut\"/><fault name=\"refusal\" message=\"o:Refusal\"/>\n    </operation>\n  </portType>\n  <portType name=\"Numbers\">\n    <operation name=\"Double\"><input message=\"o:DoubleIn\"/><output message=\"o:DoubleOut\"/></operation>\n    <operation name=\"Legacy\"><input message=\"o:DoubleIn\"/><output message=\"o:DoubleOut\"/></operation>\n  </portType>\n  <binding name=\"Orders11\" type=\"o:Orders\">\n    <soap:binding style=\"document\" transport=\"http://schemas.xmlsoap.org/soap/http\"/>\n    <operation name=\"Place\">\n      <soap:operation soapAction=\"urn:place\"/>\n      <input><soap:body use=\"literal\"/><soap:header message=\"o:Headers\" part=\"tenant\" use=\"literal\"/></input>\n      <output><soap:body use=\"literal\"/><soap:header message=\"o:Headers\" part=\"tenant\" use=\"literal\"/></output>\n    </operation>\n  </binding>\n  <binding name=\"Orders12\" type=\"o:Orders\">\n    <soap12:binding style=\"document\" transport=\"http://schemas.xmlsoap.org/soap/http\"/>\n    <operation name=\"Place\">\n      <soap12:operation soapAction=\"urn:place\"/>\n      <input><soap12:body use=\"literal\"/></input>\n      <output><soap12:body use=\"literal\"/></output>\n    </operation>\n  </binding>\n  <binding name=\"Numbers\" type=\"o:Numbers\">\n    <soap:binding style=\"rpc\" transport=\"http://schemas.xmlsoap.org/soap/http\"/>\n    <operation name=\"Double\">\n      <soap:operation soapAction=\"urn:double\"/>\n      <input><soap:body use=\"literal\" namespace=\"urn:orders\"/></input>\n      <output><soap:body use=\"literal\" namespace=\"urn:orders\"/></output>\n    </operation>\n    <operation name=\"Legacy\">\n      <soap:operation soapAction=\"urn:legacy\"/>\n      <input><soap:body use=\"encoded\" namespace=\"urn:orders\"/></input>\n      <output><soap:body use=\"encoded\" namespace=\"urn:orders\"/></output>\n    </operation>\n  </binding>\n  <service name=\"Shop\">\n    <port name=\"V11\" binding=\"o:Orders11\"><soap:address location=\"https://shop.example.com/v11\"/></port>\n    <port name=\"V12\" binding=\"o:Orders12\"><soap12:address location=\"https://shop.example.com/v12\"/></port>\n    <port name=\"Rpc\" binding=\"o:Numbers\"><soap:address location=\"https://shop.example.com/rpc\"/></port>\n  </service>\n</definitions>"
    import-1.xml: "<xs:schema xmlns:xs=\"http://www.w3.org/2001/XMLSchema\" xmlns:o=\"urn:orders\" targetNamespace=\"urn:orders\" elementFormDefault=\"qualified\">\n  <xs:complexType name=\"Line\">\n    <xs:sequence>\n      <xs:element name=\"sku\" type=\"xs:string\"/>\n      <xs:element name=\"quantity\" type=\"xs:int\"/>\n      <xs:element name=\"price\" type=\"xs:decimal\" minOccurs=\"0\"/>\n    </xs:sequence>\n  </xs:complexType>\n  <xs:element name=\"Place\">\n    <xs:complexType>\n      <xs:sequence>\n        <xs:element name=\"customer\" type=\"xs:string\"/>\n        <xs:element name=\"due\" type=\"xs:date\" minOccurs=\"0\"/>\n        <xs:element name=\"line\" type=\"o:Line\" minOccurs=\"0\" maxOccurs=\"unbounded\"/>\n        <xs:choice minOccurs=\"0\">\n          <xs:element name=\"express\" type=\"xs:boolean\"/>\n          <xs:element name=\"delay\" type=\"xs:int\"/>\n          <xs:element name=\"month\" type=\"xs:gYearMonth\"/>\n        </xs:choice>\n      </xs:sequence>\n    </xs:complexType>\n  </xs:element>\n  <xs:element name=\"PlaceResponse\">\n    <xs:complexType>\n      <xs:sequence>\n        <xs:element name=\"customer\" type=\"xs:string\"/>\n        <xs:element name=\"due\" type=\"xs:date\" minOccurs=\"0\"/>\n        <xs:element name=\"line\" type=\"o:Line\" minOccurs=\"0\" maxOccurs=\"unbounded\"/>\n        <xs:choice minOccurs=\"0\">\n          <xs:element name=\"express\" type=\"xs:boolean\"/>\n          <xs:element name=\"delay\" type=\"xs:int\"/>\n        </xs:choice>\n        <xs:element name=\"headers\" type=\"xs:string\"/>\n      </xs:sequence>\n    </xs:complexType>\n  </xs:element>\n  <xs:element name=\"Tenant\" type=\"xs:string\"/>\n  <xs:element name=\"OutOfStock\">\n    <xs:complexType><xs:sequence><xs:element name=\"sku\" type=\"xs:string\"/></xs:sequence></xs:complexType>\n  </xs:element>\n</xs:schema>"
operations:
  Place:
    summary: Place an order.
    tags: [V11]
    effect: once
    binding: {service: Shop, port: V11, operation: Place, path: /v11}
    inputs:
      body:
        description: Content of the SOAP body.
        required: true
        schema: {$ref: "#/schemas/Place"}
      soap_headers:
        description: "SOAP headers by part name, or by `{NAMESPACE}NAME` if they are undeclared."
        schema: {type: object, properties: {tenant: {type: string}}}
    output: {$ref: "#/schemas/PlaceResponse"}
  V12.Place:
    summary: Place an order.
    tags: [V12]
    effect: once
    binding: {service: Shop, port: V12, operation: Place, path: /v12}
    inputs:
      body:
        description: Content of the SOAP body.
        required: true
        schema: {$ref: "#/schemas/Place"}
      soap_headers:
        description: "SOAP headers by part name, or by `{NAMESPACE}NAME` if they are undeclared."
        schema: {type: object, properties: {}}
    output: {$ref: "#/schemas/PlaceResponse"}
  Double:
    summary: Call Double.
    tags: [Rpc]
    effect: once
    binding: {service: Shop, port: Rpc, operation: Double, path: /rpc}
    inputs:
      body:
        description: Content of the SOAP body.
        required: true
        schema: {$ref: "#/schemas/Anonymous"}
      soap_headers:
        description: "SOAP headers by part name, or by `{NAMESPACE}NAME` if they are undeclared."
        schema: {type: object, properties: {}}
    output: {$ref: "#/schemas/Anonymous4"}
schemas:
  Anonymous:
    type: object
    properties: {number: {type: integer}}
    additionalProperties: false
    required: [number]
  Anonymous4:
    type: object
    properties: {result: {type: integer}}
    additionalProperties: false
    required: [result]
  Line:
    type: object
    properties:
      sku: {type: string}
      quantity: {type: integer}
      price: {type: [string, number]}
    additionalProperties: false
    required: [sku, quantity]
  Place:
    type: object
    properties:
      customer: {type: string}
      due: {type: string}
      line: {type: array, items: {$ref: "#/schemas/Line"}}
      express: {type: boolean}
      delay: {type: integer}
      month: {type: string}
    additionalProperties: false
    required: [customer]
  PlaceResponse:
    type: object
    properties:
      customer: {type: string}
      due: {type: string}
      line: {type: array, items: {$ref: "#/schemas/Line"}}
      express: {type: boolean}
      delay: {type: integer}
      headers: {type: string}
    additionalProperties: false
    required: [customer, headers]
