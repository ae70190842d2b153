# Three nodes on one machine. The files 'secret' and 'tokens' come first: see README.md.
version: "3.8"

x-node: &node
  image: millrace:0.7.0
  restart: unless-stopped
  stop_grace_period: 15s
  secrets: [secret, tokens]

x-settings: &settings
  MILLRACE_CLUSTER: 1=node-1:7100,2=node-2:7100,3=node-3:7100
  MILLRACE_LISTEN: 0.0.0.0:7100
  MILLRACE_DATA: /data
  MILLRACE_SECRET_FILE: /run/secrets/secret
  MILLRACE_TOKENS: /run/secrets/tokens
  MILLRACE_HTTP: 0.0.0.0:8080
  MILLRACE_RESP: 0.0.0.0:6380
  MILLRACE_CLIENTS: 0.0.0.0:7200
  # Callers talk to the nodes in the clear. The ports below are published on this machine only.
  MILLRACE_INSECURE: "true"

services:
  node-1:
    <<: *node
    # The others use this image. Several builds of one tag would collide.
    build:
      context: ../..
      dockerfile: docs/deploy/Dockerfile
    hostname: node-1
    environment: {<<: *settings, MILLRACE_NODE: "1", MILLRACE_RESP_ANNOUNCE: "127.0.0.1:6381"}
    ports: ["127.0.0.1:8081:8080", "127.0.0.1:6381:6380", "127.0.0.1:7201:7200"]
    volumes: ["data-1:/data"]
  node-2:
    <<: *node
    hostname: node-2
    environment: {<<: *settings, MILLRACE_NODE: "2", MILLRACE_RESP_ANNOUNCE: "127.0.0.1:6382"}
    ports: ["127.0.0.1:8082:8080", "127.0.0.1:6382:6380", "127.0.0.1:7202:7200"]
    volumes: ["data-2:/data"]
  node-3:
    <<: *node
    hostname: node-3
    environment: {<<: *settings, MILLRACE_NODE: "3", MILLRACE_RESP_ANNOUNCE: "127.0.0.1:6383"}
    ports: ["127.0.0.1:8083:8080", "127.0.0.1:6383:6380", "127.0.0.1:7203:7200"]
    volumes: ["data-3:/data"]

volumes:
  data-1:
  data-2:
  data-3:

secrets:
  secret:
    file: ./secret
  tokens:
    file: ./tokens
