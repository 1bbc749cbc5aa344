/* SPDX-License-Identifier: MIT
**
** machine_versions.h - the key-value test machine ("register machine",
** machine.h), extended so that it can be upgraded.
**
** The "code" of this machine is just the name of an edition, which selects a
** behaviour from enum sim_edition. The state consists of the registers and a
** "lineage", a number that changes each time an upgrade converts the state.
** Every answer has this form:
**
**   [version, edition, lineage, answer of the registers]
**
** A command therefore gives a different result if it is applied with the wrong
** code, or if a conversion was skipped or repeated. */

#ifndef RAFT_SIM_MEMBER_MACHINE_VERSIONS_H
#define RAFT_SIM_MEMBER_MACHINE_VERSIONS_H

#include "port/machine.h"
#include "wire/rpc.h"

enum sim_edition {
  SIM_EDITION_FIRST,    /* the code in the members' machine file */
  /* A cluster whose log has no command yet stores this code, instead of FIRST,
  ** as machine version 1 (see MACHINE_OPEN in port/machine.h). */
  SIM_EDITION_SECOND,
  SIM_EDITION_THIRD,
  /* an upgrade to this code must close the old state before converting it */
  SIM_EDITION_IN_PLACE,
  SIM_EDITION_RAISES,   /* an upgrade to this code raises an error */
  SIM_EDITION_ENDLESS,  /* an upgrade to this code never ends */
  SIM_EDITION_UNSTEADY, /* an upgrade gives each member a different state */
  SIM_EDITION_RENAMED,  /* FIRST with another file name and first lineage */
  SIM_EDITION_NONE
};

/* Creates a machine that behaves as if its local file contained the
** edition 'file'. A new cluster stores THIRD. Without 'has_code', the file has
** no sources that the log could store. Returns NULL if out of memory. */
struct machine *sim_machine_versions_new (raft_id member, enum sim_edition file,
                                          bool has_code);

const char *sim_edition_name (enum sim_edition edition);
/* Appends the test machine's "code" to 'out'. The code consists only of 'name',
** which selects a behaviour from enum sim_edition.
** Errors: RAFT_ENOMEM. */
int sim_edition_encode (struct raft_buffer *out, struct wire_view name);
/* Returns the edition that 'code' names, or SIM_EDITION_NONE if it names none.
** SIM_EDITION_RENAMED is returned as SIM_EDITION_FIRST. */
enum sim_edition sim_edition_of (struct wire_view code);

#endif
