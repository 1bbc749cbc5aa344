/* SPDX-License-Identifier: MIT
**
** web.h - a small HTTP server on the calling thread, for luaraft play.
** libmicrohttpd parses the requests; Lua decides who may ask what.
**
**   web_listen (host, port) -> server, port; or nil, message, code. Port 0: any
**   server:serve (handler, wait_ms)  answers the requests that arrive in time
**   server:close ()
**
** handler (request) -> status, body, { [header] = value }. A request has
** 'method', 'path' and 'body', and if they were sent, the headers 'host' and
** 'origin' and the query parameter 'token'. 'body' is nil if it is longer than
** 16 KiB. serve raises the handler's error, after it has answered with 500. */

#ifndef RAFT_BINDINGS_SYSTEM_WEB_H
#define RAFT_BINDINGS_SYSTEM_WEB_H

#include "bindings/compat.h"

#include "base/types.h"

/* Adds web_listen to the table on top of the stack. */
void binding_web_open (lua_State *L);

#endif
