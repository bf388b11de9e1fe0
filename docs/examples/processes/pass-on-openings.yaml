molecule: 2
process: pass-on-openings
description: Bridge gate-opening events from MQTT to another broker.
owner: shop@example.com
trigger: {type: mqtt, connection: gates, topics: [gates/+/open]}
options: {concurrency: {by: $trigger.message.topic}, track: {gate: gate}}
steps:
  - id: tell
    type: amqp.publish
    connection: broker
    exchange: openings
    routing_key: gate.${gate}
    effect_key: gate & " " & at
    target_honours_key: true  # keep-openings deduplicates by message ID
    timeout: 10s
