process: folder-to-database
cases:
  - name: saves a row, and sets one without an id aside
    input:
      - { id: C-1, name: " Ada Lovelace", postcode: "01067" }
      - { id: "", name: Alan Turing, postcode: "10115" }
    expect:
      effects:
        - { step: save-row, sent: { id: C-1, name: Ada Lovelace, postcode: "01067" } }
      dead_letters: [check-row]
