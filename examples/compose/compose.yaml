# A cluster of one server and two agents. It needs Docker 26 and Compose 2.26; see docs/laptops-and-ci.md.
#
#   docker compose up --detach
#   docker compose cp server:/etc/mk/mk.yaml .
#   kubectl --kubeconfig mk.yaml get nodes
#
# MK_IMAGE names another image than the one that `docker load` gives. Each node keeps its state in a volume, which
# `docker compose down --volumes` deletes.
name: mk

x-node: &node
  image: ${MK_IMAGE:-localhost/mk}
  privileged: true
  restart: unless-stopped

x-agent: &agent
  <<: *node
  command: [agent, --join, "https://server:6443", --token-file, /run/node-token]
  depends_on:
    server: {condition: service_healthy}

# Of the server's volume, agents see only the join token that the server generates.
x-token: &token
  type: volume
  source: server
  target: /run/node-token
  read_only: true
  volume: {subpath: server/node-token, nocopy: true}

services:
  server:
    <<: *node
    hostname: server
    ports:
      - 127.0.0.1:6443:6443  # the API
      - 127.0.0.1:8080:80    # Ingresses
    volumes: [server:/var/lib/mk]
    healthcheck:
      test: [CMD, kubectl, get, --raw, /readyz]
      start_period: 1m
      start_interval: 1s
  agent-1:
    <<: *agent
    hostname: agent-1
    volumes: [agent-1:/var/lib/mk, *token]
  agent-2:
    <<: *agent
    hostname: agent-2
    volumes: [agent-2:/var/lib/mk, *token]

volumes:
  server:
  agent-1:
  agent-2:
