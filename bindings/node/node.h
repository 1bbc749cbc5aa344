/* SPDX-License-Identifier: MIT
**
** node.h - members (core/uv) for Lua: the userdata raft.node.
**
** Declares the function that adds these bindings to the Lua module raft.core,
** and the functions that the files of this directory share. Lua programs use
** raft.node through lua/raft/node.lua. */

#ifndef RAFT_BINDINGS_NODE_NODE_H
#define RAFT_BINDINGS_NODE_NODE_H

#include "bindings/compat.h"

#include "uv/server.h"
#include "wire/configuration.h"

/* The options of node_init. */
struct node_init_options {
  const char *dir;
  raft_id id;
  struct wire_configuration value;
  struct raft_limits limits;
};

/* Adds the functions node_* (see node.c) and await_stderr to the table on top
** of the stack. */
void binding_node_open (lua_State *L);

/* ---- options.c: reading options ---------------------------------------- */

/* Reads a member's options, except 'machine', from the Lua table at 'index'.
** The strings in *options are not copied, so they are valid only as long as the
** table exists. Raises an error for an invalid option. */
void binding_node_read_options (lua_State *L, int index,
                                struct real_server_options *options);
/* Pushes core.member_options: the type and the giver of each row of
** REPLICA_OPTIONS, by its option. */
void binding_node_push_member_options (lua_State *L);
/* Reads the options for a new cluster from the Lua table at 'index': this
** member's directory and id, the limits, the cluster's name, and the id and
** address of every member. */
void binding_node_read_init (lua_State *L, int index,
                             struct node_init_options *options);

/* Reads the field 'limits' of the table at 'index'; missing limits get their
** defaults. Raises an error for an invalid one. */
void binding_node_read_limits (lua_State *L, int index,
                               struct raft_limits *limits);

/* ---- signal.c: SIGINT, SIGTERM and SIGHUP stop a node ------------------ */

/* Installs handlers so that the first SIGINT, SIGTERM or SIGHUP makes the
** returned descriptor readable instead of ending the process. Returns -1 when
** no descriptor is available, or when another node handles signals. */
int binding_signals_take (void);
void binding_signals_restore (void);
/* Returns the signal that was received, or 0. */
int binding_signals_seen (void);

/* The Lua function await_stderr (stderr.c). */
int binding_await_stderr (lua_State *L);

/* Reads the options of the HTTP server from the field 'http' of the table at
** 'index', and creates the renderer of its pages in *pages. The caller must
** free *pages, even if this function raises an error. */
void binding_node_read_http (lua_State *L, int index,
                             struct real_http_options *http,
                             struct real_pages **pages);
/* Creates the HTTP page renderer (pages.c) from the settings at 'index'. The
** caller must free *pages, even if this function raises an error. */
void binding_node_pages (lua_State *L, int index, struct real_pages **pages);
/* core.public_status(status): returns what every caller may see of another
** member's status, or nil, a message and a code. */
int binding_node_public_status (lua_State *L);

#endif
