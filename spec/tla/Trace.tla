------------------------------- MODULE Trace --------------------------------
(* SPDX-License-Identifier: MIT

   Follows recorded runs through Raft.tla. steps.lua writes the module Runs. A
   step that breaks a rule fails with the rule's name; any other step that
   Raft.tla does not allow is a deadlock. The step that failed is Runs[run][at],
   with the values of the last state that TLC prints. *)
EXTENDS Raft, Runs
VARIABLES run, at

Required(name, condition) == Assert(condition, "broken rule: " \o name)

Take(s) == CASE s[1] = "Follow" -> Follow(s[2], s[3])
             [] s[1] = "Campaign" -> Campaign(s[2], s[3])
             [] s[1] = "Ask" -> Ask(s[2], s[3], s[4])
             [] s[1] = "Vote" -> Vote(s[2], s[3], s[4])
             [] s[1] = "Lead" -> Lead(s[2])
             [] s[1] = "Add" -> Add(s[2])
             [] s[1] = "Accept" -> Accept(s[2], s[3], s[4])
             [] s[1] = "Ack" -> Ack(s[2], s[3], s[4])
             [] s[1] = "Commit" -> Commit(s[2], s[3])
             [] s[1] = "Restart" -> Restart(s[2], s[3], s[4], s[5])

Start == Init /\ run \in DOMAIN Runs /\ at = 1
Next == IF at > Len(Runs[run]) THEN UNCHANGED <<vars, run, at>>
        ELSE Take(Runs[run][at]) /\ at' = at + 1 /\ UNCHANGED run
=============================================================================
