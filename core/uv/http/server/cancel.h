/* SPDX-License-Identifier: MIT
**
** cancel.h - cancels commands by their idempotency keys. */

#ifndef RAFT_UV_HTTP_SERVER_CANCEL_H
#define RAFT_UV_HTTP_SERVER_CANCEL_H

#include "base/buffer.h"

struct http_connection;

/* Like http_call, for "cancel_keys" with the MessagePack list 'keys', but it
** leaves request.bytes alone. */
void http_cancel_keys (struct http_connection *connection,
                       const struct raft_buffer *keys);
/* The same for the keys in the header Luaraft-Cancel. */
void http_cancel_carried (struct http_connection *connection);

#endif
