# SPDX-License-Identifier: MIT
#
# Runs the commands of docs/reference/containers.md.
# scripts/platforms/containers calls this file with the name of one step, each
# time as after a reboot.

set -eu
ip link set lo up

FILE=docs/deploy/compose/compose.yaml
# podman-compose 1.0 names a project after the file's directory.
NAME=$(basename "$(dirname $FILE)")
export COMPOSE_PROJECT_NAME="$NAME"

KEYS=100
LIMIT=120 # seconds that a wait may take

fail() {
  echo "FAILED: $1"
  podman ps -a
  for id in 1 2 3; do podman logs --tail 5 "${NAME}_member${id}_1" || true; done
  exit 1
}

# block N: prints the Nth shell block of the page.
block() {
  awk -v n="$1" '/^```/ { if (/sh/) n--; on = /sh/ && !n; next } on' \
    docs/reference/containers.md
}

# await WHAT COMMAND...: repeats COMMAND until it succeeds.
await() {
  what=$1 ends=$(($(date +%s) + LIMIT))
  shift
  until "$@" > /dev/null 2>&1; do
    [ "$(date +%s)" -lt $ends ] || fail "expected $what"
    sleep 0.5
  done
  echo "ok: $what"
}

compose() {
  podman-compose -f $FILE "$@"
}

# lua CODE: runs CODE in the service client, with a raft.client named client.
lua() {
  podman run --rm --network "${NAME}_default" -v "${NAME}_client:/tls:ro" \
    --entrypoint lua5.4 luaraft -e "
      local client = assert(require('raft').client { 'member1:7101',
        'member2:7101', 'member3:7101', tls = '/tls', timeout = '60s' })
      $1"
}

write() {
  lua "for n = $1, $2 do assert(client:propose { 'set', 'k' .. n, n }) end"
}

read_all() {
  lua "for n = 1, $1 do
    assert(select(2, assert(client:query { 'get', 'k' .. n })) == n, n)
  end" || fail "expected $1 keys $2"
  echo "ok: $1 keys $2"
}

has_caught_up() {
  lua "local one = require('raft').client { 'member$1:7101', tls = '/tls' }
    assert(select(2, one:query({ 'get', 'k$2' }, { read = 'stale' })) == $2)"
}

step_reset() {
  podman rm -af -t 0
  podman pod rm -af
  podman volume rm -af
  podman network prune -f
  podman image prune -f --filter until=24h
}

step_first_boot() {
  block 1 | sh
  block 2 > /run/client.sh
  sh /run/client.sh > /run/said || true
  cat /run/said
  grep -qx 1 /run/said && grep -q leader /run/said ||
    fail "expected the client to read x, and to show a leader"
  for id in 1 2 3; do
    seen=$(podman exec "${NAME}_member${id}_1" \
      find /data /etc/luaraft /setup -name '*.key')
    [ "$seen" = "/etc/luaraft/tls/member-1.key" ] ||
      fail "expected member $id to see only the members' key, got $seen"
  done

  write 1 $KEYS
  leader=$(lua "print(select(2, assert(client:status(1))).leader)")
  podman kill "${NAME}_member${leader}_1"
  read_all $KEYS "after the container of leader $leader was killed"
  write $((KEYS + 1)) $((2 * KEYS))
  block 1 | sh
  await "member $leader back after up" has_caught_up "$leader" $((2 * KEYS))

  kill -KILL "$(podman inspect -f '{{.State.Pid}}' "${NAME}_member1_1")"
  write $((2 * KEYS + 1)) $((3 * KEYS))
  await "member 1 back after a crash" has_caught_up 1 $((3 * KEYS))
}

step_second_boot() {
  podman start --all --filter restart-policy=always # podman-restart.service
  read_all $((3 * KEYS)) "after a reboot"
}

step_replace() {
  compose down
  podman volume rm "${NAME}_data3"
  block 1 | sh
  await "host 3 back with a new volume" has_caught_up 3 $((3 * KEYS))
  eval "$(block 2 | sed 1q)" # sets client
  await "member 4 to vote" sh -c "$client members | grep '^4 .*member3.* voter'"

  compose down
  podman volume rm "${NAME}_authority"
  block 1 | sh
  [ "$(podman wait "${NAME}_setup_1")" = 0 ] || fail "expected a new CA"
  read_all $((3 * KEYS)) "with a new CA"
  compose down -v
}

# The project of luaraft new, whose limit of seats comes from a second file.
step_machine() {
  mkdir -p /run/ann
  podman run --rm -u root -v /run/ann:/new -w /new luaraft new seats
  project=/run/ann/seats
  mkdir $project/rules
  echo "return 1" > $project/rules/limit.lua
  sed -i 's/^local LIMIT = .*/local LIMIT = require "rules.limit"/' \
    $project/seats.lua
  eval "$(block 2 | sed 1q)" # sets client
  HOME=/run/ann
  eval "$(block 3)"
  book() { $client propose --timeout 60s "[\"book\", \"$1\", \"ann\"]"; }
  book A4 2>&1 | grep "too many seats" || fail "expected a limit of one seat"

  echo "return 2" > $project/rules/limit.lua
  eval "$(block 4)"
  book A4 || fail "expected a limit of two seats after the upgrade"
  book A5 2>&1 | grep "too many seats" || fail "expected the state to be kept"
  podman run --rm -v "${NAME}_backups:/backups" --entrypoint find luaraft \
    /backups -name before-version-2.backup | grep . || fail "expected a backup"

  block 5 | sed '/^COPY/a COPY --chown=luaraft rules /machine/rules' | sh
  podman run --rm seats lint seats.lua || fail "expected an image with seats"

  compose down
  unset LUARAFT_MACHINE LUARAFT_MACHINE_DIR
  block 1 | sh
  $client query --timeout 60s '["owner", "A4"]' | grep ann ||
    fail "expected the members to take the machine from their logs"
  echo "ok: a machine of two files, and its upgrade"
  compose down -v
}

# The shell reads its commands from a pipe here, so it gets no terminal.
step_course() {
  run=$(block 6 | sed -n '2s/ -it / -i /p')
  mkdir /run/course
  {
    block 7 | sed 1q
    echo "cd my-raft && luaraft lab solution 1 > /tmp/solved &&" \
      "cp /tmp/solved my_raft.lua && luaraft lab check 1 && touch ../passed"
    block 7 | sed 1d
  } | (cd /run/course && sh -c "$run") > /run/said 2>&1 &
  await "a stage of the course to pass" test -e /run/course/passed
  await "the URL of play" grep '^http://127.0.0.1:8080/' /run/said
  curl -fsS --noproxy '*' "$(grep ^http:// /run/said)" | grep -qi '<html' ||
    fail "expected the page of play"
  echo "ok: the page of play"
}

"step_$1"
