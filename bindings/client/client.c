/* SPDX-License-Identifier: MIT
**
** client.c - the userdata raft.client, which sends commands, queries and other
** requests ("calls") to a cluster.
**
** These methods start a call and return a number that identifies it:
**
**   handle:propose (value, deadline_us, key, lane, patience_us, may_pass,
**                   age_us)
**   handle:query (value, read, deadline_us, max_age_us, index, wait_us, cursor)
**   handle:ask (endpoint, method, params, deadline_us)
**
** 'lane' is "plain", "paced" or "urgent" (client/call.h).
** ask sends a request to one member, whose index in the client's list of
** addresses is 'endpoint'.
**
** cancel (number) cancels a call, and returns whether it was still pending.
** next_address (endpoint) is client_next_address of core/client/client.h.
** turn (wait_us) runs the client's event loop, waiting at most 'wait_us', and
** returns whether a call has completed. For use in another event loop, fd ()
** returns the descriptor to poll, and wait () returns the microseconds until
** the next deadline, or nil.
**
** take () returns the number of a completed call, or nothing if there is none.
** After a success, the number is followed by true and the result. After a
** failure, the number is followed by nil, the error message and code, the
** leader's id, and the milliseconds to wait before a retry. If a service has
** given that time, a raft.client.Refused (client/common/propose.lua) follows.
**
** take_batch (numbers, results) moves the numbers and results of completed
** calls into the two lists, and returns their count. It stops at the first
** failed call, or after BATCH_BYTES of results.
**
** The methods propose, query and ask return nil, message, code if they cannot
** start the call. The errors for invalid arguments are terse, because
** lua/raft/client.lua has already validated the arguments. */

#include "bindings/client/client.h"

#include <string.h>

#include "bindings/machine/common/slots.h"
#include "bindings/value/field.h"
#include "bindings/value/value.h"
#include "uv/client/client.h"
#include "uv/clock.h"
#include "uv/fork.h"
#include "wire/value.h"

#define CLIENT "raft.client"
/* take_batch stops after this many bytes of results, which limits the memory of
** decoded results that wait for their callbacks. */
#define BATCH_BYTES (64 * RAFT_KIB)

static const char *const reads[]
  = { "linear", "stale", "lease", "follower", NULL };

struct client_box {
  struct real_client caller;
  struct raft_buffer bytes;  /* the value that is being encoded */
  /* The calls that the last 'take' or 'take_batch' returned to Lua. They are
  ** recycled only by the next 'take' or 'take_batch', so that no new call gets
  ** one of their numbers while Lua is still handling the results. */
  struct real_call *taken;
  bool is_open;
};

/* Returns the client that is argument 1. Each method has the metatable of
** raft.client as its upvalue, because checking the argument's type against that
** upvalue is faster than luaL_checkudata, which looks the metatable up by
** name. */
static struct client_box *check_box (lua_State *L) {
  struct client_box *box = lua_touserdata (L, 1);
  if (box == NULL || !lua_getmetatable (L, 1)
      || !lua_rawequal (L, -1, lua_upvalueindex (1))) {
    return luaL_checkudata (L, 1, CLIENT); /* raises the error */
  }
  lua_pop (L, 1);
  return box;
}

static struct client_box *check_open (lua_State *L) {
  struct client_box *box = check_box (L);
  if (!box->is_open) {
    luaL_error (L, "expected an open client, got a closed one");
  }
  return box;
}

static raft_time check_time (lua_State *L, int index) {
  lua_Number number = luaL_optnumber (L, index, 0);
  if (!(number >= 0 && number < (lua_Number)RAFT_TIME_MAX)) {
    luaL_argerror (L, index, "expected microseconds");
  }
  return (raft_time)number;
}

/* ---- calls ------------------------------------------------------------- */

static int encode (lua_State *L, struct client_box *box, int index,
                   struct raft_detail *detail) {
  box->bytes.size = 0;
  detail->text[0] = '\0';
  return binding_value_encode (L, index, &box->bytes, detail);
}

static int started (lua_State *L, const struct client_box *box,
                    enum client_lane lane, int status,
                    struct raft_detail *detail, uint64_t number) {
  static const char *const nouns[CLIENT_LANES] = {
    [CLIENT_LANE_PLAIN] = "calls",
    [CLIENT_LANE_PACED] = "commands with a wait",
    [CLIENT_LANE_URGENT] = "commands of locks and lines",
    [CLIENT_LANE_WAIT] = "waiting calls",
  };
  if (status == RAFT_EOVERLOADED) {
    (void)raft_fail (detail, status, "expected at most %u %s of a client in"
                     " flight, got one more", client_lane_limit (lane),
                     nouns[lane]);
  } else if (status == RAFT_ETOO_LARGE) {
    (void)raft_fail (detail, status, "expected a value of at most %zu bytes,"
                     " got one of %zu", (size_t)CLIENT_COMMAND_MAX,
                     box->bytes.size);
  }
  if (status != RAFT_OK) {
    return binding_push_failure (L, status, detail);
  }
  lua_pushinteger (L, (lua_Integer)number);
  return 1;
}

static struct wire_view encoded (const struct client_box *box) {
  struct wire_view view = { box->bytes.data, box->bytes.size };
  return view;
}

static int client_handle_propose (lua_State *L) {
  static const char *const lanes[] = { "plain", "paced", "urgent", NULL };
  struct client_box *box = check_open (L);
  struct raft_detail detail;
  raft_time deadline = check_time (L, 3);
  size_t key_size;
  const char *key = luaL_optlstring (L, 4, NULL, &key_size);
  struct real_proposal proposal = { .has_key = key != NULL };
  uint64_t number = 0;
  int status;
  if (!lua_isnoneornil (L, 5)) {
    proposal.lane = (enum client_lane)luaL_checkoption (L, 5, NULL, lanes);
    proposal.patience_us = check_time (L, 6);
    proposal.may_pass = lua_toboolean (L, 7);
  }
  if (key != NULL) {
    proposal.age_us = check_time (L, 8);
  }
  status = encode (L, box, 2, &detail);
  if (status == RAFT_OK && key != NULL
      && (wire_value_map (&box->bytes, 1) != RAFT_OK
          || wire_value_string (&box->bytes, "key", 3) != RAFT_OK
          || wire_value_string (&box->bytes, key, key_size) != RAFT_OK)) {
    status = RAFT_ENOMEM;
  }
  if (status == RAFT_OK) {
    proposal.command = encoded (box);
    status = real_client_propose (&box->caller, &proposal, deadline, &number);
  }
  return started (L, box, proposal.lane, status, &detail, number);
}

static int client_handle_query (lua_State *L) {
  struct client_box *box = check_open (L);
  struct raft_detail detail;
  struct wire_query query = { .payload = { NULL, 0 } };
  raft_time deadline = check_time (L, 4);
  uint64_t number = 0;
  int status;
  query.read = (enum wire_read)luaL_checkoption (L, 3, NULL, reads);
  query.max_age_us = check_time (L, 5);
  query.index = (raft_index)luaL_optnumber (L, 6, 0);
  query.wait_us = check_time (L, 7);
  if (!lua_isnoneornil (L, 8)) {
    size_t size;
    const char *cursor = luaL_checklstring (L, 8, &size);
    luaL_argcheck (L, query.max_age_us == 0 && query.index == 0
                        && wire_follow_parse (cursor, size, &query.follow),
                   8, "expected a cursor, and no bounds");
  }
  status = encode (L, box, 2, &detail);
  if (status == RAFT_OK) {
    query.payload = encoded (box);
    status = real_client_query (&box->caller, &query, deadline, &number);
  }
  return started (L, box,
                  query.wait_us != 0 ? CLIENT_LANE_WAIT : CLIENT_LANE_PLAIN,
                  status, &detail, number);
}

static int client_handle_ask (lua_State *L) {
  struct client_box *box = check_open (L);
  struct raft_detail detail;
  unsigned endpoint = (unsigned)luaL_checkinteger (L, 2);
  const char *method = luaL_checkstring (L, 3);
  raft_time deadline = check_time (L, 5);
  uint64_t number = 0;
  int status = encode (L, box, 4, &detail);
  if (status == RAFT_OK) {
    status = real_client_invoke (&box->caller, endpoint, method, encoded (box),
                                 deadline, &number);
  }
  return started (L, box, CLIENT_LANE_PLAIN, status, &detail, number);
}

static int client_handle_cancel (lua_State *L) {
  struct client_box *box = check_open (L);
  lua_pushboolean (L, real_client_cancel (
                        &box->caller, (uint64_t)luaL_checknumber (L, 2)));
  return 1;
}

static int client_handle_next_address (lua_State *L) {
  struct client_box *box = check_open (L);
  real_client_next_address (&box->caller, (unsigned)luaL_checkinteger (L, 2));
  return 0;
}

/* ---- the event loop ---------------------------------------------------- */

static int client_handle_turn (lua_State *L) {
  struct client_box *box = check_open (L);
  real_client_run (&box->caller, check_time (L, 2));
  lua_pushboolean (L, box->caller.done != NULL);
  return 1;
}

static void give_back (struct client_box *box) {
  while (box->taken != NULL) {
    struct real_call *call = box->taken;
    box->taken = call->next;
    real_client_recycle (&box->caller, call);
  }
}

static struct real_call *take (struct client_box *box) {
  struct real_call *call = real_client_take (&box->caller);
  if (call != NULL) {
    call->next = box->taken;
    box->taken = call;
  }
  return call;
}

static void push_or_nil (lua_State *L, uint64_t number) {
  if (number == 0) {
    lua_pushnil (L);
  } else {
    lua_pushnumber (L, (lua_Number)number);
  }
}

/* Pushes a table with all that is needed to repeat a call. */
static void push_refused (lua_State *L, const struct real_call *call) {
  const struct wire_query *query = &call->call.query;
  lua_newtable (L);
  lua_pushlstring (L, (const char *)call->body.data, call->body.size);
  lua_setfield (L, -2, "bytes");
  field_set_number (L, "left_us", call->call.left_us);
  if (!call->is_command) {
    lua_pushstring (L, reads[query->read]);
    lua_setfield (L, -2, "read");
    field_set_number (L, "max_age", query->max_age_us);
    field_set_number (L, "index", query->index);
    field_set_number (L, "wait", query->wait_us);
  }
}

/* Pushes what 'take' returns after the number of a failed call. If the state
** machine raised the error, the message is taken from call->result, because
** that message may be too long for the call's 'detail'. */
static int push_failed (lua_State *L, const struct real_call *call) {
  const struct client_call *inner = &call->call;
  lua_pushnil (L);
  if (inner->status != RAFT_EAPPLY_FAILED || call->result.size == 0
      || binding_value_decode (L, call->result.data, call->result.size, NULL)
           != RAFT_OK) {
    lua_pushstring (L, inner->detail.text[0] != '\0'
                         ? inner->detail.text
                         : raft_error_text (inner->status));
  }
  lua_pushstring (L, raft_error_name (inner->status));
  push_or_nil (L, inner->leader);
  push_or_nil (L, inner->retry_us / RAFT_MILLISECOND);
  if (call->body.size == 0) {
    return 5;
  }
  push_refused (L, call);
  return 6;
}

/* Pushes true and the result of a successful call. If this Lua version cannot
** represent the result, pushes nil, message, code instead. For a command that
** code is RAFT_ERESULT_LOST, because the command was applied nevertheless. */
static int push_result (lua_State *L, const struct real_call *call) {
  struct raft_detail detail = { "" };
  int status = RAFT_OK;
  lua_pushboolean (L, 1);
  if (call->result.size == 0) {
    lua_pushnil (L);
  } else {
    status = binding_value_decode (L, call->result.data, call->result.size,
                                   &detail);
  }
  if (status != RAFT_OK) {
    lua_pop (L, 1);
    return binding_push_failure (L, call->is_command ? RAFT_ERESULT_LOST
                                                     : status, &detail);
  }
  return 2;
}

static int client_handle_take (lua_State *L) {
  struct client_box *box = check_box (L);
  struct real_call *call;
  luaL_checkstack (L, 10, "raft.client");
  give_back (box);
  call = take (box);
  if (call == NULL) {
    return 0;
  }
  lua_pushinteger (L, (lua_Integer)call->number);
  return 1 + (call->call.status == RAFT_OK ? push_result (L, call)
                                           : push_failed (L, call));
}

/* Implements take_batch. It removes the calls from the queue of completed calls
** only after all results are decoded, so that no result is lost if Lua runs out
** of memory. */
static int client_handle_take_batch (lua_State *L) {
  struct client_box *box = check_box (L);
  const struct real_call *call = box->caller.done;
  size_t bytes = 0;
  int count = 0;
  luaL_checktype (L, 2, LUA_TTABLE);
  luaL_checktype (L, 3, LUA_TTABLE);
  give_back (box);
  while (call != NULL && call->call.status == RAFT_OK && bytes < BATCH_BYTES
         && binding_value_decode (L, call->result.data, call->result.size, NULL)
              == RAFT_OK) {
    lua_rawseti (L, 3, ++count);
    lua_pushinteger (L, (lua_Integer)call->number);
    lua_rawseti (L, 2, count);
    bytes += call->result.size;
    call = call->next;
  }
  for (int i = 0; i < count; i++) {
    (void)take (box);
  }
  lua_pushinteger (L, count);
  return 1;
}

static int client_handle_fd (lua_State *L) {
  lua_pushinteger (L, real_client_descriptor (&check_open (L)->caller));
  return 1;
}

static int client_handle_wait (lua_State *L) {
  raft_time wait = real_client_timeout (&check_open (L)->caller);
  if (wait == RAFT_TIME_MAX) {
    lua_pushnil (L);
  } else {
    lua_pushnumber (L, (lua_Number)wait);
  }
  return 1;
}

/* ---- closing ----------------------------------------------------------- */

/* Closes the client. Pending calls fail, and take() still returns their
** errors. */
static int client_handle_close (lua_State *L) {
  struct client_box *box = check_box (L);
  if (box->is_open) {
    box->is_open = false;
    real_client_close (&box->caller);
  }
  return 0;
}

static int client_handle_is_closed (lua_State *L) {
  lua_pushboolean (L, !check_box (L)->is_open);
  return 1;
}

static int client_handle_collect (lua_State *L) {
  struct client_box *box = check_box (L);
  give_back (box);
  box->is_open = false;
  real_client_free (&box->caller);
  raft_buffer_free (&box->bytes);
  return 0;
}

static const luaL_Reg methods[] = {
  { "propose", client_handle_propose },
  { "query", client_handle_query },
  { "ask", client_handle_ask },
  { "cancel", client_handle_cancel },
  { "next_address", client_handle_next_address },
  { "turn", client_handle_turn },
  { "take", client_handle_take },
  { "take_batch", client_handle_take_batch },
  { "fd", client_handle_fd },
  { "wait", client_handle_wait },
  { "close", client_handle_close },
  { "is_closed", client_handle_is_closed },
  { NULL, NULL },
};

static struct client_box *push_box (lua_State *L) {
  struct client_box *box = lua_newuserdata (L, sizeof *box);
  memset (box, 0, sizeof *box);
  raft_buffer_init (&box->bytes, &raft_memory_plain);
  raft_arena_init (&box->caller.arena);
  raft_buffer_init (&box->caller.dialer.greeting, &raft_memory_plain);
  luaL_getmetatable (L, CLIENT);
  lua_setmetatable (L, -2);
  return box;
}

/* Raises an error if 'L' is the Lua state of a replicated state machine. A
** machine may not create a client, because a request to the member that runs
** the machine would deadlock. */
static void refuse_machine (lua_State *L) {
  machine_push_slots (L);
  if (!lua_isnil (L, -1)) {
    luaL_error (L, "raft.client: expected the state of a program, got that"
                   " of a machine: apply and query cannot call members");
  }
  lua_pop (L, 1);
}

static int client_make (lua_State *L) {
  const char *addresses[CLIENT_GIVEN_MAX];
  struct real_client_options options;
  struct raft_detail detail = { "" };
  struct client_box *box;
  size_t count;
  int status;
  refuse_machine (L);
  luaL_checktype (L, 1, LUA_TTABLE);
  count = lua_rawlen (L, 1);
  luaL_argcheck (L, count >= 1 && count <= CLIENT_GIVEN_MAX, 1,
                 "expected 1 to 64 addresses");
  memset (&options, 0, sizeof options);
  options.deadline_us = check_time (L, 2);
  options.retry_us = check_time (L, 3);
  options.no_session = !lua_toboolean (L, 4);
  options.starts_at_first = lua_toboolean (L, 5);
  options.tls = luaL_optstring (L, 6, NULL);
  options.is_embedded = lua_toboolean (L, 7);
  options.cluster = luaL_optstring (L, 8, NULL);
  options.no_forward = lua_toboolean (L, 9);
  box = push_box (L);
  luaL_checkstack (L, (int)count + 4, "raft.client");
  for (size_t i = 0; i < count; i++) {
    lua_rawgeti (L, 1, (int)i + 1);
    addresses[i] = luaL_checkstring (L, -1);
  }
  options.addresses = addresses;
  options.address_count = (unsigned)count;
  status = real_client_init (&box->caller, &options, &detail);
  if (status != RAFT_OK) {
    real_client_close (&box->caller);
    return binding_push_failure (L, status, &detail);
  }
  box->is_open = true;
  lua_pop (L, (int)count);
  return 1;
}

static int clock_now (lua_State *L) {
  struct port_clock clock;
  real_clock_init (&clock);
  lua_pushnumber (L, (lua_Number)clock.now (&clock));
  return 1;
}

static int clock_wall (lua_State *L) {
  struct port_clock clock;
  real_clock_init (&clock);
  lua_pushnumber (L, (lua_Number)clock.wall (&clock));
  return 1;
}

/* core.forks () returns a number that is higher in the child of a fork. */
static int count_forks (lua_State *L) {
  unsigned generation = 0;
  (void)real_fork_watch (&generation); /* cannot fail once a client exists */
  lua_pushinteger (L, (lua_Integer)generation);
  return 1;
}

void binding_client_open (lua_State *L) {
  if (luaL_newmetatable (L, CLIENT)) {
    luaL_newlibtable (L, methods);
    for (const luaL_Reg *method = methods; method->name != NULL; method++) {
      lua_pushvalue (L, -2);
      lua_pushcclosure (L, method->func, 1);
      lua_setfield (L, -2, method->name);
    }
    lua_setfield (L, -2, "__index");
    lua_pushvalue (L, -1);
    lua_pushcclosure (L, client_handle_collect, 1);
    lua_setfield (L, -2, "__gc");
    field_set_string (L, "__metatable", "locked");
  }
  lua_pop (L, 1);
  field_set_function (L, "client", client_make);
  field_set_function (L, "forks", count_forks);
  field_set_function (L, "now", clock_now);
  field_set_function (L, "wall", clock_wall);
}
