/* SPDX-License-Identifier: MIT
**
** names.h - the enumerators of raft.h as Lua strings.
**
** There is one list of names for each enum, in the order of the enum's values.
** For example, "append_result" names RAFT_MESSAGE_APPEND_RESULT. Static
** assertions in names.c check the length of each list. */

#ifndef RAFT_BINDINGS_ENGINE_NAMES_H
#define RAFT_BINDINGS_ENGINE_NAMES_H

#include "bindings/value/field.h"

extern const struct field_words raft_words_entry;
extern const struct field_words raft_words_message;
extern const struct field_words raft_words_event;
extern const struct field_words raft_words_effect;
extern const struct field_words raft_words_read;
extern const struct field_words raft_words_role;

#endif
