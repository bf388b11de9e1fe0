process: book-trip
cases:
  - name: books both the flight and the hotel
    input: {number: "7"}
    answers:
      flight: {status: 201}
      booked: {done: {status: 200}, not_done: {status: 404}}
      hotel: {status: 201}
    expect:
      documents: [{number: "7", state: booked}]
      effects: [flight, hotel]
  - name: cancels the flight when no room is available
    input: {number: "7"}
    answers:
      flight: {status: 201}
      booked: {done: {status: 200}, not_done: {status: 404}}
      hotel: {status: 409}
      give-back: {status: 204}
    expect:
      documents: [{number: "7", state: no room}]
      effects: [flight, give-back]
