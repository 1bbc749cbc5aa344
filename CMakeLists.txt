# SPDX-License-Identifier: MIT
#
# This is the developer build. It makes one static library per directory of
# core/, and the two modules raft.core and raft.probe for every Lua that is
# installed, in build/<name>/lua-<version>/raft/. Users install the rock
# instead, which scripts/compile builds from all C files in core/ and bindings/.
# scripts/tidy checks that the lists below name the same files.
#
#   cmake -S . -B build/gcc -G Ninja && ninja -C build/gcc
#   scripts/spec 5.4 spec/unit
#
#   -DRAFT_SANITIZE=address,undefined  or thread
#   -DRAFT_LUA="5.4;jit"           only these of 5.1 5.3 5.4 jit
#   -DRAFT_OPTIMIZE="-O1 -g1"      in place of -O2 -g
#   -DRAFT_FUZZ=ON                 with clang: ninja fuzz, for spec/fuzz
#   -DRAFT_JOINED=ON               unity build: faster for a full rebuild
#   -DRAFT_LTO=ON                  link-time optimisation: faster code

cmake_minimum_required (VERSION 3.18)
project (luaraft C)

set (RAFT_SANITIZE "" CACHE STRING "what -fsanitize= is given; empty: nothing")
set (RAFT_LUA "5.1;5.3;5.4;jit" CACHE STRING "the Lua versions to build for")
set (RAFT_OPTIMIZE "-O2 -g" CACHE STRING "flags of a release build")
set (RAFT_FUZZ OFF CACHE BOOL "targets of libFuzzer")
set (RAFT_JOINED OFF CACHE BOOL "several files are compiled as one")
set (RAFT_LTO OFF CACHE BOOL "link-time optimisation")

# ---- sources: one file per line, sorted -----------------------------------

set (base_sources
  core/base/access.c
  core/base/buffer.c
  core/base/checksum.c
  core/base/chunk.c
  core/base/duration.c
  core/base/error.c
  core/base/limit.c
  core/base/memory.c
  core/base/panic.c
  core/base/pool.c
  core/base/slice.c
  core/base/trace.c
)

set (raft_sources
  core/raft/append.c
  core/raft/change.c
  core/raft/commit.c
  core/raft/entry_time.c
  core/raft/idle.c
  core/raft/inspect.c
  core/raft/invariant.c
  core/raft/lease.c
  core/raft/log.c
  core/raft/membership.c
  core/raft/outbox.c
  core/raft/priority.c
  core/raft/progress.c
  core/raft/quorum.c
  core/raft/raft.c
  core/raft/read.c
  core/raft/replicate.c
  core/raft/role.c
  core/raft/snapshot.c
  core/raft/successor.c
  core/raft/timing.c
  core/raft/transfer.c
  core/raft/vote.c
)

set (wire_sources
  core/wire/canonical.c
  core/wire/configuration.c
  core/wire/cursor.c
  core/wire/entry.c
  core/wire/envelope.c
  core/wire/greeting.c
  core/wire/head.c
  core/wire/machine_version.c
  core/wire/message_decode.c
  core/wire/message_encode.c
  core/wire/params.c
  core/wire/probe.c
  core/wire/refusal.c
  core/wire/rpc.c
  core/wire/scan.c
  core/wire/skip.c
  core/wire/state_hash.c
  core/wire/upgrade.c
  core/wire/value.c
  core/wire/version.c
)

set (wal_sources
  core/wal/batch.c
  core/wal/init.c
  core/wal/maker.c
  core/wal/position.c
  core/wal/reader.c
  core/wal/record.c
  core/wal/recovery/contents.c
  core/wal/recovery/recovery.c
  core/wal/recovery/replay.c
  core/wal/recovery/survey.c
  core/wal/remover.c
  core/wal/snapshot/format.c
  core/wal/snapshot/read.c
  core/wal/snapshot/write.c
  core/wal/spare.c
  core/wal/wal.c
  core/wal/walk.c
  core/wal/writer.c
)

set (session_sources
  core/session/admit.c
  core/session/codec.c
  core/session/contents.c
  core/session/hash_table.c
  core/session/keys.c
  core/session/session.c
)

set (replica_sources
  core/replica/effect.c
  core/replica/log/append.c
  core/replica/log/cache.c
  core/replica/log/export.c
  core/replica/log/log.c
  core/replica/log/reads.c
  core/replica/log/write.c
  core/replica/machine/apply.c
  core/replica/machine/committed.c
  core/replica/machine/divergence.c
  core/replica/machine/machine.c
  core/replica/machine/plan.c
  core/replica/machine/result_hash.c
  core/replica/members/admin.c
  core/replica/members/bootstrap.c
  core/replica/members/change.c
  core/replica/members/configuration.c
  core/replica/members/features.c
  core/replica/members/greeting.c
  core/replica/members/members.c
  core/replica/members/peer.c
  core/replica/members/position.c
  core/replica/members/rejections.c
  core/replica/members/status.c
  core/replica/members/transfer.c
  core/replica/members/unreachable.c
  core/replica/message.c
  core/replica/open.c
  core/replica/pending.c
  core/replica/probe.c
  core/replica/replica.c
  core/replica/requests/access.c
  core/replica/requests/keep_alive.c
  core/replica/requests/methods.c
  core/replica/requests/outcomes.c
  core/replica/requests/pending.c
  core/replica/requests/propose.c
  core/replica/requests/query.c
  core/replica/requests/reads.c
  core/replica/requests/reply.c
  core/replica/requests/requests.c
  core/replica/requests/retries.c
  core/replica/requests/sender.c
  core/replica/snapshot/backup.c
  core/replica/snapshot/choose.c
  core/replica/snapshot/compare.c
  core/replica/snapshot/install.c
  core/replica/snapshot/mark.c
  core/replica/snapshot/pause.c
  core/replica/snapshot/rate_limit.c
  core/replica/snapshot/receive.c
  core/replica/snapshot/request.c
  core/replica/snapshot/restore.c
  core/replica/snapshot/send.c
  core/replica/snapshot/snapshot.c
  core/replica/snapshot/take.c
  core/replica/stall.c
  core/replica/status.c
  core/replica/status_map.c
  core/replica/step.c
  core/replica/upgrade/code.c
  core/replica/upgrade/convert.c
  core/replica/upgrade/decide.c
  core/replica/upgrade/first.c
  core/replica/upgrade/forward.c
  core/replica/upgrade/preflight.c
  core/replica/upgrade/reports.c
  core/replica/upgrade/request.c
  core/replica/upgrade/status.c
  core/replica/upgrade/upgrade.c
  core/replica/upgrade/versions.c
)

set (recover_sources
  core/recover/copy_snapshot.c
  core/recover/read_backup.c
  core/recover/read_directory.c
  core/recover/recover.c
  core/recover/write_log.c
)

set (client_sources
  core/client/answer.c
  core/client/call.c
  core/client/client.c
  core/client/denied.c
  core/client/failure.c
  core/client/message.c
  core/client/send.c
  core/client/target.c
)

set (fault_sources
  core/fault/clock.c
  core/fault/disk.c
  core/fault/fs.c
  core/fault/held.c
  core/fault/net.c
)

set (sim_sources
  core/sim/check/check.c
  core/sim/check/client.c
  core/sim/check/convergence.c
  core/sim/check/disk.c
  core/sim/check/leadership.c
  core/sim/check/log.c
  core/sim/check/machine.c
  core/sim/check/map.c
  core/sim/check/match.c
  core/sim/check/members.c
  core/sim/check/sample.c
  core/sim/check/state.c
  core/sim/check/versions.c
  core/sim/check/vote.c
  core/sim/client/client.c
  core/sim/client/workload.c
  core/sim/disk/disk.c
  core/sim/disk/file.c
  core/sim/disk/image.c
  core/sim/disk/inspect.c
  core/sim/disk/names.c
  core/sim/disk/rot.c
  core/sim/disk/storage.c
  core/sim/faults/loss_limit.c
  core/sim/faults/nemesis.c
  core/sim/faults/operator.c
  core/sim/faults/partial_heal.c
  core/sim/faults/set_back.c
  core/sim/faults/upgrade.c
  core/sim/member/admin_request.c
  core/sim/member/clock_drift.c
  core/sim/member/editions.c
  core/sim/member/machine.c
  core/sim/member/member.c
  core/sim/member/register.c
  core/sim/member/version.c
  core/sim/net/connection.c
  core/sim/net/link.c
  core/sim/net/net.c
  core/sim/options.c
  core/sim/queue.c
  core/sim/run.c
  core/sim/schedule/action.c
  core/sim/schedule/decision.c
  core/sim/schedule/schedule.c
  core/sim/simulation.c
  core/sim/trace/coverage.c
  core/sim/trace/difference.c
  core/sim/trace/trace.c
  core/sim/trace/value_text.c
)

set (uv_sources
  core/uv/admin_socket.c
  core/uv/client.c
  core/uv/clock.c
  core/uv/directory.c
  core/uv/disk.c
  core/uv/disk_thread.c
  core/uv/engine.c
  core/uv/faults.c
  core/uv/http/bridge.c
  core/uv/http/events.c
  core/uv/http/http.c
  core/uv/http/queue.c
  core/uv/http/server/access.c
  core/uv/http/server/calls.c
  core/uv/http/server/connection.c
  core/uv/http/server/daemon.c
  core/uv/http/server/field.c
  core/uv/http/server/headers.c
  core/uv/http/server/health.c
  core/uv/http/server/json.c
  core/uv/http/server/parameters.c
  core/uv/http/server/request.c
  core/uv/http/server/response.c
  core/uv/incoming/accept.c
  core/uv/incoming/admission.c
  core/uv/incoming/connection.c
  core/uv/incoming/handler.c
  core/uv/incoming/opening.c
  core/uv/incoming/rpc.c
  core/uv/loop_time.c
  core/uv/net/address.c
  core/uv/net/dialer.c
  core/uv/net/failure.c
  core/uv/net/link.c
  core/uv/net/link_dial.c
  core/uv/net/listener.c
  core/uv/net/receive.c
  core/uv/net/stream.c
  core/uv/prefill.c
  core/uv/remote_lock.c
  core/uv/runner.c
  core/uv/security.c
  core/uv/server.c
  core/uv/sweep.c
  core/uv/thread/machine.c
  core/uv/thread/mailbox.c
  core/uv/thread/unlink.c
  core/uv/thread/wakeup.c
  core/uv/thread/worker.c
  core/uv/tls/authority.c
  core/uv/tls/certificate.c
  core/uv/tls/files.c
  core/uv/tls/folder.c
  core/uv/tls/identity.c
  core/uv/tls/session.c
)

set (check_sources
  core/check/configuration.c
  core/check/memo.c
  core/check/parts.c
  core/check/plan.c
  core/check/search.c
  core/check/states.c
  core/check/visible.c
)

# bindings/ without module.c, which is only in raft.core.
set (history_sources
  core/history/edn.c
  core/history/encoding.c
  core/history/event.c
  core/history/history.c
  core/history/json.c
  core/history/log.c
  core/history/parse.c
  core/history/reader.c
  core/history/values.c
)

set (binding_sources
  bindings/check.c
  bindings/client.c
  bindings/engine/effects.c
  bindings/engine/engine.c
  bindings/engine/events.c
  bindings/engine/names.c
  bindings/history.c
  bindings/inspect.c
  bindings/machine/body.c
  bindings/machine/compact/image.c
  bindings/machine/compact/kv.c
  bindings/machine/compact/map.c
  bindings/machine/compact/node.c
  bindings/machine/compact/tree.c
  bindings/machine/compact/userdata.c
  bindings/machine/entries.c
  bindings/machine/freeze/child.c
  bindings/machine/freeze/copy.c
  bindings/machine/freeze/encoder.c
  bindings/machine/freeze/estimate.c
  bindings/machine/freeze/freeze.c
  bindings/machine/freeze/memory.c
  bindings/machine/freeze/normalise.c
  bindings/machine/freeze/prefetch.c
  bindings/machine/freeze/view.c
  bindings/machine/handle.c
  bindings/machine/host.c
  bindings/machine/machine.c
  bindings/machine/memory/collector.c
  bindings/machine/memory/heap.c
  bindings/machine/memory/large.c
  bindings/machine/metatables.c
  bindings/machine/migrate.c
  bindings/machine/null.c
  bindings/machine/open.c
  bindings/machine/options.c
  bindings/machine/snapshot.c
  bindings/machine/versions.c
  bindings/node/cert.c
  bindings/node/node.c
  bindings/node/options.c
  bindings/node/pages.c
  bindings/node/signal.c
  bindings/parts.c
  bindings/recover.c
  bindings/replay/replay.c
  bindings/request.c
  bindings/sim/action.c
  bindings/sim/faults.c
  bindings/sim/interrupt.c
  bindings/sim/machine.c
  bindings/sim/schedule.c
  bindings/sim/sim.c
  bindings/sim/tables.c
  bindings/sim/trace.c
  bindings/sim/turn_limit.c
  bindings/system/file.c
  bindings/system/network.c
  bindings/system/process.c
  bindings/system/time_limit.c
  bindings/value/encode.c
  bindings/value/field.c
  bindings/value/trace.c
  bindings/value/value.c
)

# ---- flags ----------------------------------------------------------------

if (NOT CMAKE_BUILD_TYPE)
  set (CMAKE_BUILD_TYPE Release CACHE STRING "Debug or Release" FORCE)
endif ()
set (CMAKE_C_STANDARD 17)
set (CMAKE_C_EXTENSIONS ON)
set (CMAKE_C_FLAGS_RELEASE "${RAFT_OPTIMIZE}")
set (CMAKE_C_FLAGS_DEBUG "-O0 -g")
set (CMAKE_POSITION_INDEPENDENT_CODE ON)
set (CMAKE_EXPORT_COMPILE_COMMANDS ON)

add_compile_options (-Wall -Wextra -Wconversion -Werror)
add_compile_options (-ffile-prefix-map=${CMAKE_SOURCE_DIR}=.)
add_compile_definitions (_GNU_SOURCE) # dladdr; scripts/compile says it, too
if (RAFT_SANITIZE OR CMAKE_BUILD_TYPE STREQUAL "Debug")
  set_source_files_properties (core/replica/pending.c PROPERTIES
    COMPILE_DEFINITIONS RAFT_CROSS_CHECK=1)
endif ()
if (RAFT_SANITIZE)
  add_compile_options (-fsanitize=${RAFT_SANITIZE} -fno-omit-frame-pointer)
  add_compile_options (-fno-sanitize-recover=all)
  add_link_options (-fsanitize=${RAFT_SANITIZE})
endif ()

# scripts/compile, which builds the rock, optimises further.
if (RAFT_LTO)
  set (CMAKE_INTERPROCEDURAL_OPTIMIZATION ON)
  add_compile_options (-fno-strict-aliasing)
endif ()

# ---- third-party libraries ------------------------------------------------

find_package (PkgConfig REQUIRED)
find_package (Threads REQUIRED)
pkg_check_modules (UV REQUIRED IMPORTED_TARGET libuv)
pkg_check_modules (MICROHTTPD REQUIRED IMPORTED_TARGET libmicrohttpd>=0.9.75)
pkg_check_modules (OPENSSL REQUIRED IMPORTED_TARGET openssl>=3)
# The header of msgpack-c, not its library. The package is named msgpack-c
# since 6.0, and msgpack before.
pkg_search_module (MSGPACK REQUIRED msgpack-c msgpack)
add_library (msgpack INTERFACE)
add_library (msgpack::header ALIAS msgpack)
target_include_directories (msgpack SYSTEM INTERFACE ${MSGPACK_INCLUDE_DIRS})

# ---- files that are compiled as one ---------------------------------------

# Most of a compiler's time is spent starting up and parsing headers. With
# RAFT_JOINED the files of a target are therefore put into groups, and each
# group is compiled as one file. A file joins the first group in which none of
# its private names is already defined.
function (raft_join target)
  if (NOT RAFT_JOINED)
    return ()
  endif ()
  set_target_properties (${target} PROPERTIES
    UNITY_BUILD ON UNITY_BUILD_MODE GROUP)
  foreach (file IN LISTS ARGN)
    file (READ ${file} text)
    string (REGEX MATCHALL
      "\n(static [^[(=;]*|struct [a-z_]+ {|enum [a-z_]+ {|#define [A-Z_]+)"
      names "${text}")
    list (TRANSFORM names REPLACE " {?$" "")
    list (TRANSFORM names REPLACE ".*[ *]" "")
    set (group 1)
    set (fits NO)
    while (NOT fits)
      set (fits YES)
      foreach (name IN LISTS names)
        if (name IN_LIST names_${group})
          set (fits NO)
          math (EXPR group "${group} + 1")
          break ()
        endif ()
      endforeach ()
    endwhile ()
    list (APPEND names_${group} ${names})
    set_source_files_properties (${file} PROPERTIES
      UNITY_GROUP ${target}_${group})
  endforeach ()
endfunction ()

# ---- libraries ------------------------------------------------------------

# A directory without sources is skipped, even if another library depends on it.
set (libraries "")
function (raft_library name)
  if (NOT ${name}_sources)
    return ()
  endif ()
  add_library (raft_${name} STATIC ${${name}_sources})
  raft_join (raft_${name} ${${name}_sources})
  target_include_directories (raft_${name} PUBLIC core)
  foreach (below IN LISTS ARGN)
    if (TARGET raft_${below})
      target_link_libraries (raft_${name} PUBLIC raft_${below})
    elseif (below MATCHES "::")
      target_link_libraries (raft_${name} PUBLIC ${below})
    endif ()
  endforeach ()
  set (libraries ${libraries} raft_${name} PARENT_SCOPE)
endfunction ()

raft_library (base)
raft_library (raft base)
raft_library (wire raft base msgpack::header)
raft_library (wal wire raft base)
raft_library (session wal wire raft base)
raft_library (replica session wal wire raft base)
raft_library (recover session wal wire raft base)
raft_library (client wire raft base)
raft_library (fault base)
raft_library (check base)
raft_library (history wire raft base)
raft_library (sim check fault client replica session wal wire raft base)
raft_library (uv fault client recover replica session wal wire raft base
  history PkgConfig::UV PkgConfig::MICROHTTPD PkgConfig::OPENSSL Threads::Threads)

# ---- modules --------------------------------------------------------------

# raft.probe is the test-only module. Its parts are read from parts.h.
set_property (DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS
  spec/probe/parts.h)
file (STRINGS spec/probe/parts.h lines REGEX "^X \\([a-z_]+\\)$")
set (probe_sources spec/probe/module.c)
foreach (line IN LISTS lines)
  string (REGEX REPLACE "^X \\(([a-z_]+)\\)$" "spec/probe/\\1.c" file
    "${line}")
  list (APPEND probe_sources ${file})
endforeach ()

function (raft_module version name)
  set (target ${name}_${version})
  add_library (${target} MODULE ${ARGN})
  raft_join (${target} ${${name}_sources})
  target_include_directories (${target} PRIVATE core .)
  target_include_directories (${target} SYSTEM PRIVATE
    ${LUA_${version}_INCLUDE_DIRS})
  target_link_libraries (${target} PRIVATE ${libraries})
  if (APPLE)
    target_link_options (${target} PRIVATE -undefined dynamic_lookup)
  endif ()
  set_target_properties (${target} PROPERTIES
    PREFIX "" SUFFIX ".so" OUTPUT_NAME ${name}
    LIBRARY_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/lua-${version}/raft)
endfunction ()

foreach (version IN LISTS RAFT_LUA)
  if (version STREQUAL "jit")
    pkg_check_modules (LUA_jit luajit)
  else ()
    pkg_search_module (LUA_${version} lua${version} lua-${version})
  endif ()
  if (NOT LUA_${version}_FOUND)
    message (STATUS "Lua ${version} is not installed: its modules are skipped")
    continue ()
  endif ()
  add_library (bindings_${version} OBJECT ${binding_sources})
  raft_join (bindings_${version} ${binding_sources})
  target_include_directories (bindings_${version} PRIVATE core .)
  target_include_directories (bindings_${version} SYSTEM PRIVATE
    ${LUA_${version}_INCLUDE_DIRS})
  raft_module (${version} core bindings/module.c
    $<TARGET_OBJECTS:bindings_${version}>)
  # scripts/bugs builds a copy of the sources that has no scripts/ directory.
  if (EXISTS ${PROJECT_SOURCE_DIR}/scripts/outdated)
    add_custom_command (TARGET core_${version} POST_BUILD VERBATIM
      COMMAND ${PROJECT_SOURCE_DIR}/scripts/outdated ${CMAKE_BINARY_DIR}
        ${version} --record)
  endif ()
  raft_module (${version} probe ${probe_sources}
    $<TARGET_OBJECTS:bindings_${version}>)
  # The long specs of C code run on Lua 5.4. For the other versions, optimising
  # spec/probe would take more time than it saves.
  if (NOT version STREQUAL "5.4")
    target_compile_options (probe_${version} PRIVATE -O0)
  endif ()
  # raft.probe replaces finalizers of raft.core with its own copies. Lua 5.1 and
  # LuaJIT would unload it before they finalize objects that are older than it.
  if (NOT APPLE)
    target_link_options (probe_${version} PRIVATE LINKER:-z,nodelete)
  endif ()
endforeach ()

# ---- fuzz targets ---------------------------------------------------------

# Needs -DRAFT_SANITIZE=address,undefined,fuzzer-no-link. Only the code that the
# targets exercise is built: values, the codec, a member, and a simulated disk.
if (RAFT_FUZZ)
  pkg_search_module (LUA REQUIRED IMPORTED_TARGET lua5.4 lua-5.4)
  add_library (fuzzed OBJECT bindings/value/value.c bindings/value/encode.c
    core/sim/disk/disk.c core/sim/disk/file.c core/sim/disk/inspect.c
    core/sim/disk/image.c core/sim/disk/names.c)
  target_include_directories (fuzzed PRIVATE core .)
  target_link_libraries (fuzzed PRIVATE PkgConfig::LUA)
  file (GLOB files CONFIGURE_DEPENDS spec/fuzz/*.c)
  add_custom_target (fuzz)
  foreach (file IN LISTS files)
    get_filename_component (name ${file} NAME_WE)
    add_executable (fuzz_${name} ${file} $<TARGET_OBJECTS:fuzzed>)
    target_include_directories (fuzz_${name} PRIVATE core .)
    target_link_libraries (fuzz_${name} PRIVATE raft_session raft_history
      PkgConfig::LUA)
    target_link_options (fuzz_${name} PRIVATE -fsanitize=fuzzer)
    add_dependencies (fuzz fuzz_${name})
  endforeach ()
  # These libraries take the longest to compile, and little of their code is
  # fuzzed.
  foreach (name raft replica recover client fault uv)
    target_compile_options (raft_${name} PRIVATE -O0)
  endforeach ()
  target_link_libraries (fuzz_first_bytes PRIVATE raft_uv)
  target_link_libraries (fuzz_http PRIVATE raft_uv)
endif ()
