# SPDX-License-Identifier: MIT
#
# Three members with TLS, each in a container: see docs/reference/containers.md.
# They serve the file LUARAFT_MACHINE of the directory LUARAFT_MACHINE_DIR, or raft.kv.

x-machine: &machine "${LUARAFT_MACHINE_DIR:-.}:/machine:ro"

x-member: &member
  image: luaraft
  # podman restarts without a pause, so a member that refuses to start would keep a core busy.
  entrypoint: ["sh", "-c", '[ ! -e /tmp/ran ] || sleep 2; touch /tmp/ran; exec luaraft "$$@"', "sh"]
  command: ["serve", "${LUARAFT_MACHINE:-raft.kv}", "--dir", "/data/member", "--tls", "/etc/luaraft/tls", "--forward", "--log", "json"]
  working_dir: /machine
  depends_on:
    setup: {condition: service_completed_successfully}
  restart: always # the only policy that both Docker and podman apply after a reboot
  stop_grace_period: 15s

services:
  # Makes the data directories once, and the certificates. Only its volume "setup" holds ca.key.
  setup:
    image: luaraft
    build:
      context: ../..
      dockerfile: docs/deploy/Containerfile
    entrypoint: ["compose-setup"]
    command: ["/setup"]
    volumes:
      - setup:/setup/own
      - client:/setup/client
      - data1:/setup/data1
      - data2:/setup/data2
      - data3:/setup/data3
      - tls1:/setup/tls1
      - tls2:/setup/tls2
      - tls3:/setup/tls3
  member1:
    <<: *member
    hostname: member1
    volumes: ["data1:/data", "tls1:/etc/luaraft/tls:ro", *machine]
  member2:
    <<: *member
    hostname: member2
    volumes: ["data2:/data", "tls2:/etc/luaraft/tls:ro", *machine]
  member3:
    <<: *member
    hostname: member3
    volumes: ["data3:/data", "tls3:/etc/luaraft/tls:ro", *machine]
  # The command luaraft, with an operator's certificate. Start it with "run".
  client:
    image: luaraft
    profiles: [client]
    command: ["--version"]
    working_dir: /machine
    environment:
      LUARAFT_TO: member1:7101,member2:7101,member3:7101
      LUARAFT_TLS: /etc/luaraft/tls
      XDG_STATE_HOME: /backups # the backup before an upgrade must outlive this container
    volumes: ["client:/etc/luaraft/tls:ro", "backups:/backups", *machine]

volumes:
  setup:
  client:
  backups:
  data1:
  data2:
  data3:
  tls1:
  tls2:
  tls3:
