# SPDX-License-Identifier: MIT
#
# Three members, each a container with a volume and a name of its own.
# Directories and certificates are made by hand, once: see docs/deploy.md.

x-member: &member
  image: luaraft
  build:
    context: ../..
    dockerfile: docs/deploy/Containerfile
  command: ["serve", "raft.kv", "--dir", "/data/member", "--tls", "/etc/luaraft/tls", "--log", "json"]
  restart: on-failure
  stop_grace_period: 15s

services:
  member1:
    <<: *member
    hostname: member1
    volumes: ["data1:/data", "/etc/luaraft/member1:/etc/luaraft/tls:ro"]
  member2:
    <<: *member
    hostname: member2
    volumes: ["data2:/data", "/etc/luaraft/member2:/etc/luaraft/tls:ro"]
  member3:
    <<: *member
    hostname: member3
    volumes: ["data3:/data", "/etc/luaraft/member3:/etc/luaraft/tls:ro"]

volumes:
  data1:
  data2:
  data3:
