molecule: 2
process: sync-accounts
description: Keeps the CRM's accounts and the ERP's business partners in agreement.
owner: customers@example.com
trigger: {type: schedule, every: 5s}
steps:
  - id: sync
    type: sync
    source: crm
    target: erp
    timeout: 10s
    records:
      accounts:
        source:
          object: Account
          settle: 10s  # the CRM receives only conditional updates, which are safe to repeat early
        target:
          entity_set: A_BusinessPartner
          key: BusinessPartner
          delta: true
          on_create: {BusinessPartnerCategory: '"2"'}  # an organization
        match:
          BusinessPartner: {from: AccountNumber, owner: target}
        fields:
          OrganizationBPName1: {from: Name, owner: both}
          BusinessPartnerIsBlocked: {from: Blocked__c, owner: target}
        similar: [OrganizationBPName1]
        deletes: {set: {BusinessPartnerIsBlocked: true}}
