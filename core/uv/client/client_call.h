/* SPDX-License-Identifier: MIT
**
** client_call.h - the lists of a client's calls, for client.c. */

#ifndef RAFT_UV_CLIENT_CALL_H
#define RAFT_UV_CLIENT_CALL_H

#include "uv/client/client.h"

/* Returns a new pending call, or NULL if memory runs out. */
struct real_call *real_call_new (struct real_client *caller,
                                 raft_time deadline_us);
/* Returns the pending call with this number, or NULL. */
struct real_call *real_call_find (const struct real_client *caller,
                                  uint64_t number);
/* Removes the newest pending call, after core/client has refused to start
** it. */
void real_call_withdraw (struct real_client *caller, struct real_call *call);
/* Ends the newest pending call without core/client, whose state is lost. The
** error message is "text: cause". */
void real_call_abandon (struct real_client *caller, int status,
                        const char *text, const char *cause);
void real_call_free_all (struct real_client *caller);

#endif
