/* SPDX-License-Identifier: MIT
**
** format.h - the encoding of a value with links (links/links.h).
**
** MessagePack can only express a tree without metatables. So a snapshot puts a
** "mark" before each table that occurs more than once or that has a name, and
** writes a later occurrence as a reference to the first.
**
** A value with links is canonical MessagePack (wire/value.h), except that it
** may keep its floats (encode/copy.h), and that a table inside it may have one
** of these forms:
**
**   LINKS_MARK, [kind, class, constant], the table
**   LINKS_MARK, number
**
** 'kind' is an enum links_kind. 'class' is the name that service.class gave the
** table's metatable, and 'constant' is the name of the table itself
** (lua/raft/machine/links/graph.lua). Either may be nil. Shared tables are
** numbered from 1 in the order of their marks. The second form, a "repeat",
** stands for the shared table with that number, which has ended before. Even
** with each repeat replaced by its table, at most WIRE_VALUE_DEPTH tables are
** nested. A compact map contains no marks.
**
** From semantics 9 on, 'class' may also be a zero byte followed by the name of
** a constant, which is the metatable. A state that is no tree, or whose
** variables have changed, is a "graph": a value with links that is a list of
** nodes (lua/raft/machine/links/nodes.lua), of which the first is the
** raft.machine.Contents of whole.lua. There each compact map has the mark
** LINKS_SHARED_COMPACT, and counts as one level. */

#ifndef RAFT_BINDINGS_MACHINE_ENCODE_FORMAT_H
#define RAFT_BINDINGS_MACHINE_ENCODE_FORMAT_H

#include "wire/value.h"

#define LINKS_MARK 0xc1 /* MessagePack never uses this byte */

enum links_kind { LINKS_ALONE, LINKS_SHARED, LINKS_SHARED_COMPACT };

struct links_mark {
  uint64_t repeats; /* not 0: the mark is a repeat of this table */
  enum links_kind kind;
  struct wire_view class_name, constant; /* encoded */
};

/* The first byte of a snapshot says what follows. */
enum machine_image {
  MACHINE_IMAGE_VALUE = 'v', /* one encoded value, passed to restore() */
  MACHINE_IMAGE_LINKED = 'l', /* the same, with links */
  MACHINE_IMAGE_GRAPH = 'g',  /* a list of nodes, with links */
  /* the concatenated strings from the iterator that snapshot() returned;
  ** restore() receives a function that reads them */
  MACHINE_IMAGE_PIECES = 'p'
};

/* 'names' has both encoded names, or no bytes. Errors: RAFT_ENOMEM. */
int links_write_mark (struct raft_buffer *out, enum links_kind kind,
                      struct wire_view names);
int links_write_repeat (struct raft_buffer *out, uint32_t number);

/* Reads the mark at the cursor. Without one, the cursor stays, and *mark is
** that of an ordinary table. Errors: RAFT_EMALFORMED. */
int links_read_mark (struct wire_cursor *cursor, struct links_mark *mark);
/* Moves past one value with its marks. Errors: RAFT_EMALFORMED. */
int links_skip (struct wire_cursor *cursor);

/* Appends the value without its marks, and with a copy of the table in place of
** each repeat. Errors: RAFT_EMALFORMED, RAFT_ENOMEM, and RAFT_ETOO_LARGE if the
** copies have more than LINKS_UNFOLDED_MAX bytes. */
int links_unfold (struct wire_view value, struct raft_buffer *out);
/* Decoded, so many bytes exceed the default memory limit of a machine. */
#define LINKS_UNFOLDED_MAX ((size_t)256 * 1024 * 1024)

#endif
