# A three-node cluster on one machine, for trying out the image: docker compose up --build
# Check it with: docker compose exec n1 molecule cluster status --context /cluster/files/context.json
# This setup does not survive the loss of the machine. See docs/operations for production setups.
name: molecule

x-node: &node
  image: molecule
  init: true
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  restart: on-failure
  stop_grace_period: 60s
  depends_on:
    files: {condition: service_completed_successfully}
  healthcheck:
    test: [CMD, molecule, pod, check, "https://localhost:7443"]
    interval: 30s
    timeout: 10s
    start_period: 60s

services:
  files:
    image: molecule
    build: .
    read_only: true
    cap_drop: [ALL]
    tmpfs: [/tmp]
    command:
      [cluster, create, /cluster/files, --if-missing, --node, n1=n1, --node, n2=n2, --node, n3=n3]
    volumes: ["files:/cluster"]
  n1:
    <<: *node
    command: [serve, --config, /cluster/files/n1/node.yaml]
    ports: ["127.0.0.1:7443:7443"]
    volumes: ["files:/cluster:ro", "n1:/var/lib/molecule", /tmp]
  n2:
    <<: *node
    command: [serve, --config, /cluster/files/n2/node.yaml]
    volumes: ["files:/cluster:ro", "n2:/var/lib/molecule", /tmp]
  n3:
    <<: *node
    command: [serve, --config, /cluster/files/n3/node.yaml]
    volumes: ["files:/cluster:ro", "n3:/var/lib/molecule", /tmp]

volumes:
  files:
  n1:
  n2:
  n3:
