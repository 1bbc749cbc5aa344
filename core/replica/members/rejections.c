/* SPDX-License-Identifier: MIT
**
** rejections.c - remembers refused greetings, and decides which to trace.
**
** A refused member reconnects again and again, and would fill the trace. So
** this file keeps the last error code for each member and direction. A refusal
** is traced only if its code is new or the link was up in between, and at a
** limited rate (rejections.h). */

#include "replica/members/rejections.h"

static struct replica_rejection *find (struct replica_rejections *rejections,
                                       raft_id member, bool is_theirs) {
  for (uint32_t i = 0; i < rejections->count; i++) {
    struct replica_rejection *one = &rejections->list[i];
    if (one->member == member && one->is_theirs == is_theirs) {
      return one;
    }
  }
  return NULL;
}

static struct replica_rejection *make (struct replica_rejections *rejections,
                                       raft_id member, bool is_theirs) {
  struct replica_rejection *one;
  if (rejections->count == REPLICA_REJECTIONS_MAX) {
    return NULL;
  }
  one = &rejections->list[rejections->count++];
  one->member = member;
  one->is_theirs = is_theirs;
  one->code = 0;
  one->traced_code = 0;
  one->traced = 0;
  one->was_linked = false;
  return one;
}

bool replica_rejection_record (struct replica_rejections *rejections,
                               raft_id member, bool is_theirs, int code,
                               raft_time now) {
  struct replica_rejection *one = find (rejections, member, is_theirs);
  bool is_news;
  rejections->total++;
  if (one == NULL) {
    one = make (rejections, member, is_theirs);
  }
  if (one == NULL) {
    return false;
  }
  one->code = code;
  if (one->traced_code == code) {
    is_news = one->was_linked && now >= one->traced + REJECTION_AGAIN_US;
  } else {
    is_news = one->traced_code == 0 || now >= one->traced + REJECTION_OTHER_US;
  }
  if (is_news) {
    one->traced_code = code;
    one->traced = now;
    one->was_linked = false;
  }
  return is_news;
}

void replica_rejection_clear (struct replica_rejections *rejections,
                              raft_id member) {
  for (uint32_t i = 0; i < rejections->count; i++) {
    if (rejections->list[i].member == member) {
      rejections->list[i].code = 0;
      rejections->list[i].was_linked = true;
    }
  }
}

void replica_rejection_forget (struct replica_rejections *rejections,
                               raft_id member) {
  for (uint32_t i = rejections->count; i-- > 0;) {
    if (rejections->list[i].member == member) {
      rejections->list[i] = rejections->list[--rejections->count];
    }
  }
}

int replica_rejection_code (const struct replica_rejections *rejections,
                            raft_id member, bool is_theirs) {
  for (uint32_t i = 0; i < rejections->count; i++) {
    const struct replica_rejection *one = &rejections->list[i];
    if (one->member == member && one->is_theirs == is_theirs) {
      return one->code;
    }
  }
  return 0;
}
