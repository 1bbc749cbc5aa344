# SPDX-License-Identifier: MIT
#
# Three members with TLS, each in a container: see docs/reference/containers.md.
# They serve the file LUARAFT_MACHINE of the directory LUARAFT_MACHINE_DIR, or raft.kv.
# For a new cluster, run the service client once with the command "bootstrap".

name: luaraft

x-machine: &machine "${LUARAFT_MACHINE_DIR:-.}:/machine:ro"

x-member: &member
  image: luaraft
  # podman restarts without a pause, so a member that refuses to start would keep a core busy.
  entrypoint: ["sh", "-c", '[ ! -e /tmp/ran ] || sleep 2; touch /tmp/ran; exec luaraft "$$@"', "sh"]
  command: ["serve", "${LUARAFT_MACHINE:-raft.kv}", "--dir", "/data/member", "--tls", "/etc/luaraft/tls",
    "--peers", "member1:7101,member2:7101,member3:7101", "--listen", "0.0.0.0:7101", "--forward", "--log", "json"]
  working_dir: /machine
  depends_on:
    setup: {condition: service_completed_successfully}
  restart: always # the only policy that both Docker and podman apply after a reboot
  stop_grace_period: 15s

services:
  # Makes the certificates, or renews them. Only the volume "authority" holds ca.key.
  setup:
    image: luaraft
    build:
      context: ../../..
      dockerfile: docs/deploy/Containerfile
    working_dir: /setup/own
    entrypoint: ["sh", "-ec"]
    command:
      - |
        if [ ! -e tls ]; then
          rm -rf new
          luaraft cert authority --tls new
          luaraft cert member 1 --any-id --host member1,member2,member3,localhost --tls new
          luaraft cert client operator --role admin --tls new
          sync -f new
          mv new tls
        else
          # A revoked certificate cannot be renewed, which must not keep the members from starting.
          luaraft cert member 1 --renew || true
          luaraft cert client operator --renew || true
        fi
        hand_out() {
          for file in tls/ca.crt tls/revoked.crl "tls/$$1.key" "tls/$$1.crt"; do
            [ -e "$$file" ] || continue
            cp -p "$$file" "$$2/.new"
            sync "$$2/.new"
            mv "$$2/.new" "$$2/$$(basename "$$file")"
          done
        }
        hand_out member-1 /etc/luaraft/tls
        hand_out client-operator /setup/client
    volumes: ["authority:/setup/own", "tls:/etc/luaraft/tls", "client:/setup/client"]
  member1:
    <<: *member
    hostname: member1
    volumes: ["data1:/data", "tls:/etc/luaraft/tls:ro", *machine]
  member2:
    <<: *member
    hostname: member2
    volumes: ["data2:/data", "tls:/etc/luaraft/tls:ro", *machine]
  member3:
    <<: *member
    hostname: member3
    volumes: ["data3:/data", "tls:/etc/luaraft/tls:ro", *machine]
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
  authority:
  tls:
  client:
  backups:
  data1:
  data2:
  data3:
