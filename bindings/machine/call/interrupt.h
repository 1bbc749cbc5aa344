/* SPDX-License-Identifier: MIT
**
** interrupt.h - looks into a running call of a sandboxed machine, to end it or
** to learn its line.
**
** When a call runs too long or fills the memory, the operator needs to know
** where in the code it is. A signal handler or the allocator notices that, but
** neither may run Lua code. So they set a hook, which notes the line at the
** call's next instruction, and ends the call if its request has been cancelled.
** Only when the allocator refuses one huge new block does it read the stack
** itself. */

#ifndef RAFT_BINDINGS_MACHINE_CALL_INTERRUPT_H
#define RAFT_BINDINGS_MACHINE_CALL_INTERRUPT_H

#include "bindings/compat.h"
#include "port/machine.h"

struct lua_machine;

/* The line is noted each time the peak of the memory use has grown by this
** power of two. Lua calls no message handler when memory runs out. */
#define MACHINE_SAMPLE_BYTES ((uint64_t)256 * 1024)

struct machine_interrupt {
  /* The running coroutine while a real member's commands or queries run in the
  ** sandbox. NULL at other times. */
  lua_State *volatile thread;
  struct machine_place *volatile wanted; /* receives the next noted line */
  char place[MACHINE_PLACE_BYTES]; /* last noted in this call; may be empty */
};

/* Makes coroutine.resume of a new Lua state keep 'thread' up to date. */
void machine_interrupt_open (lua_State *L, struct lua_machine *self);
/* Records that 'L' runs again, after it has caught an error. */
void machine_interrupt_follow (struct lua_machine *self, lua_State *L);
/* At its next instruction, the running call notes its line, and ends if it is
** cancelled. Safe in the allocator, and in a signal handler on its thread. */
void machine_interrupt (struct lua_machine *self);
/* Notes the line at which the coroutine 'L' is. Allocates no memory. */
void machine_note_place (struct lua_machine *self, lua_State *L);
/* Called by the allocator when it cannot give 'block' the size 'size'. */
void machine_interrupt_on_refusal (struct lua_machine *self, const void *block,
                                   size_t size);

#endif
