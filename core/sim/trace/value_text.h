/* SPDX-License-Identifier: MIT
**
** value_text.h - a MessagePack value as a short text, for the error message of
** a failed check.
**
** An array { "set", "x", 1 } becomes ["set","x",1]. Texts that would be too
** long end in "...". The input need not be valid MessagePack. */

#ifndef RAFT_SIM_TRACE_VALUE_TEXT_H
#define RAFT_SIM_TRACE_VALUE_TEXT_H

#include "base/types.h"

#define SIM_VALUE_TEXT_BYTES 64 /* size of a text with its terminating zero */

/* Writes the value into 'text' and returns 'text'. */
const char *sim_value_text (char text[SIM_VALUE_TEXT_BYTES],
                            const uint8_t *data, size_t size);

#endif
