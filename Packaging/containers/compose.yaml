# Three controllers and the three replicas of group 1. docs/guides/containers.md has the commands.
name: shardkv

secrets:
  password: { environment: SHARDKV_PASSWORD }

x-variables: &variables # Options of shardkv-server and shardkv-cli.
  SHARDKV_CLUSTER: shop # Never change it.
  SHARDKV_CONTROLLERS: c1:7100,c2:7100,c3:7100
  SHARDKV_ENDPOINTS: c1:7100,c2:7100,c3:7100
  SHARDKV_LISTEN: 0.0.0.0:7100
  SHARDKV_HTTP_LISTEN: 0.0.0.0:7200
  SHARDKV_REDIS_LISTEN: 0.0.0.0:6379
  SHARDKV_REDIS_ROUTING: proxy # Clients need not know that this is a cluster.
  SHARDKV_REDIS_PASSWORD_FILE: /run/secrets/password
  SHARDKV_PASSWORD_FILE: /run/secrets/password
  SHARDKV_NODE_PASSWORD_FILE: /run/secrets/password
  SHARDKV_REQUIRE_LOGIN: "true"

x-node: &node
  image: shardkv:0.4
  restart: unless-stopped
  secrets: [{ source: password, mode: 0444 }]
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  healthcheck: # Whether the controllers answer a question through this node.
    test: [CMD, shardkv-cli, query, "--endpoints=localhost:7100"]
    interval: 10s
    start_period: 5m

x-controller: &controller
  <<: *node
  mem_limit: 256m
  environment:
    <<: *variables
    SHARDKV_GROUP: "0"
    SHARDKV_MEMBERS: c1:7100,c2:7100,c3:7100

x-replica: &replica
  <<: *node
  mem_limit: 1280m # Above SHARDKV_MEMORY_MAX: see docs/guides/sizing.md.
  environment:
    <<: *variables
    SHARDKV_MEMORY_MAX: 1GiB # Each replica holds all data of its group.
    SHARDKV_GROUP: "1"
    SHARDKV_MEMBERS: g1n1:7100+6379,g1n2:7100+6379,g1n3:7100+6379

services:
  c1:
    <<: *controller
    command: run --create --data=/data/node --self=c1:7100
    volumes: ["c1:/data"]
    ports: ["7200:7200"]
  c2:
    <<: *controller
    command: run --create --data=/data/node --self=c2:7100
    volumes: ["c2:/data"]
  c3:
    <<: *controller
    command: run --create --data=/data/node --self=c3:7100
    volumes: ["c3:/data"]
  g1n1:
    <<: *replica
    command: run --create --data=/data/node --self=g1n1:7100
    volumes: ["g1n1:/data"]
    ports: ["6379:6379"]
  g1n2:
    <<: *replica
    command: run --create --data=/data/node --self=g1n2:7100
    volumes: ["g1n2:/data"]
    ports: ["6380:6379"]
  g1n3:
    <<: *replica
    command: run --create --data=/data/node --self=g1n3:7100
    volumes: ["g1n3:/data"]
    ports: ["6381:6379"]
  join: # Gives group 1 the keys, and ends. It may run again: then it changes nothing.
    <<: *node
    restart: on-failure
    environment: *variables
    entrypoint: [shardkv-cli, join, "1=g1n1:7100,g1n2:7100,g1n3:7100", --wait, --timeout=1m]
    healthcheck: { disable: true }

volumes: { c1: , c2: , c3: , g1n1: , g1n2: , g1n3: }
