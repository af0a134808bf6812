# A cluster of three containers. docs/guides/containers.md has the commands.
name: shardkv

secrets: # From these variables, or from the file .env.
  password: { environment: SHARDKV_PASSWORD }
  node-password: { environment: SHARDKV_NODE_PASSWORD }

x-machine: &machine
  image: shardkv:0.5
  restart: unless-stopped
  mem_limit: 1280m # Leaves 992 MiB to the replica, which holds all data.
  environment: # Options of shardkv-server and shardkv-cli.
    SHARDKV_DATA: /data/machine
    SHARDKV_JOIN: kv1,kv2,kv3
    SHARDKV_MAPPING: databases
    SHARDKV_ENDPOINTS: kv1:7100,kv2:7100,kv3:7100
    SHARDKV_NODE_PASSWORD_FILE: /run/secrets/node-password
    SHARDKV_REDIS_PASSWORD_FILE: /run/secrets/password
    SHARDKV_PASSWORD_FILE: /run/secrets/password
  secrets:
    - { source: password, mode: 0444 }
    - { source: node-password, mode: 0444 }
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  healthcheck: # Whether the controllers answer a question through this container.
    test: [CMD, shardkv-cli, query, "--endpoints=127.0.0.1:7100"]
    interval: 10s
    start_period: 5m

services: # A container's IP address can change, so each is known by the name of its service.
  kv1:
    <<: *machine
    command: start --advertise=kv1:7100
    volumes: ["kv1:/data"]
    ports: ["6379:6379", "7200:7200"]
  kv2:
    <<: *machine
    command: start --advertise=kv2:7100
    volumes: ["kv2:/data"]
    ports: ["6380:6379"]
  kv3:
    <<: *machine
    command: start --advertise=kv3:7100
    volumes: ["kv3:/data"]
    ports: ["6381:6379"]

volumes: { kv1: , kv2: , kv3: }
