molecule: 2
process: place-order
description: Sends an 850 order to the supplier.
owner: buyer@example.com
trigger: {type: manual}
steps:
  - id: order
    type: edi.send
    connection: supplier
    timeout: 60s
    content:
      message: {e1: "850"}
      segments:
        - {tag: BEG, e1: "00", e2: SA, e3: "${number}", e5: '${$now("[Y0001][M01][D01]")}'}
        - {tag: PO1, e1: "1", e2: 12, e3: EA, e4: "2.50", e6: VP, e7: A-1}
