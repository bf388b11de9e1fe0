molecule: 2
process: record-admission
description: Receives admissions over MLLP, and stores each patient and visit on a FHIR server.
owner: interfaces@example.com
trigger:
  type: mllp.listen
  connection: admissions
  types: [ADT^A01, ADT^A04]
options:
  concurrency: {by: "PID.f3[0].c1"}
steps:
  - id: extract
    type: map
    to:
      number: PID.f3[0].c1
      family: PID.f5[0].c1
      given: $list(PID.f5[0].c2)
      gender: 'PID.f8.c1 = "F" ? "female" : PID.f8.c1 = "M" ? "male" : "unknown"'
      visit: PV1.f19.c1
      class: 'PV1.f2.c1 = "I" ? "IMP" : "AMB"'
  - id: store
    type: fhir.transaction
    connection: ehr
    repeatable: true
    timeout: 30s
    entries:
      - action: update
        full_url: urn:uuid:0b9f6c1e-52a4-4d0b-8f43-6a7d1c9e2f10
        where: {identifier: {system: "https://example.com/patients", value: "${number}"}}
        resource:
          resourceType: Patient
          identifier: [{system: "https://example.com/patients", value: "${number}"}]
          name: [{family: "${family}", given: "${given}"}]
          gender: ${gender}
      - action: create
        where: {identifier: {system: "https://example.com/visits", value: "${visit}"}}
        resource:
          resourceType: Encounter
          identifier: [{system: "https://example.com/visits", value: "${visit}"}]
          status: in-progress
          class: {system: "http://terminology.hl7.org/CodeSystem/v3-ActCode", code: "${class}"}
          subject: {reference: "urn:uuid:0b9f6c1e-52a4-4d0b-8f43-6a7d1c9e2f10"}
