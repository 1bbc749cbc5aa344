/* SPDX-License-Identifier: MIT
**
** link.h - how one member connects to another. For core/sim/net and
** core/sim/member only.
**
** A link is a connection that carries messages in one direction. To connect
** ("dial"), a member sends its greeting in a DIAL event. The peer answers in a
** GREETED event, with its own greeting or with a refusal. A failed or refused
** attempt ends with a LINK_DOWN event. Once the connecting member has accepted
** the peer's greeting, the link is up and that member may send on it. */

#ifndef RAFT_SIM_NET_LINK_H
#define RAFT_SIM_NET_LINK_H

#include "sim/net/net.h"

/* Records whether the replica needs a link to member 'to'. */
void sim_link_set_wanted (struct sim_net *net, struct sim_member *from,
                          raft_id to, bool is_wanted);
/* Dials all members to which the replica needs a link. Call this when the
** replica has opened its log. */
void sim_link_dial_all (struct sim_net *net, struct sim_member *from);
/* Tells the member that sent the DIAL 'event' that its attempt was refused.
** Call this if the process to which the event was addressed has ended. */
void sim_link_refuse (struct sim_net *net, const struct sim_event *event);
/* To be called when a partition begins. Makes the link from 'from' to 'to' time
** out after the option 'silent_us', unless the partition has healed by that
** time. */
void sim_link_give_up_later (struct sim_net *net, raft_id from, raft_id to);

void sim_link_on_dial (struct sim_net *net, struct sim_member *member,
                       struct sim_event *event);
void sim_link_on_greeted (struct sim_net *net, struct sim_member *member,
                          struct sim_event *event);
void sim_link_on_down (struct sim_net *net, struct sim_member *member,
                       struct sim_event *event);
void sim_link_on_redial (struct sim_net *net, struct sim_member *member,
                         struct sim_event *event);

#endif
