/* SPDX-License-Identifier: MIT
**
** cancelled_keys.c - the idempotency keys that "cancel_keys" has named.
**
** A client may cancel a command on another connection than it sent it on, so
** the cancellation can arrive first. The member therefore remembers cancelled
** keys in a bounded table, and refuses a command that arrives late with one of
** them. cancelled_keys.h has the rules. */

#include "replica/requests/cancelled_keys.h"

#include "base/checksum.h"
#include "base/list.h"
#include "replica/internal.h"
#include "replica/machine/machine.h"
#include "replica/requests/internal.h"
#include "session/keys.h"

#define KEYS_MAX 65536 /* about 6 MiB */
#define SENDERS_MAX 1024
#define BUCKETS (KEYS_MAX / 4)
#define KEPT_US (60 * RAFT_SECOND) /* after a sender's latest cancellation */

struct key {
  struct key *next;  /* in its bucket */
  struct key *newer; /* of its sender */
  uint64_t name, sender;
  uint64_t number;   /* of the cancellation's mark; 0: it had none */
  bool has_refused;  /* an attempt that could not be told from a repetition */
};

/* A client's requests without a mark count as one sender. */
struct sender {
  uint64_t id;
  struct key *oldest, *newest;
  size_t count;
  raft_time until;
};

struct cancelled_keys {
  struct key *buckets[BUCKETS];
  struct sender senders[SENDERS_MAX];
  size_t sender_count, count;
  raft_time until; /* the latest of the senders' */
};

static uint64_t id_of_sender (struct wire_view client, struct wire_mark mark) {
  return raft_checksum (client.data, client.size, 0) ^ mark.sender;
}

static struct key **bucket_of (struct cancelled_keys *table, uint64_t name) {
  return &table->buckets[(name >> 1) % BUCKETS];
}

/* ---- forgetting --------------------------------------------------------- */

static void forget_oldest (struct replica *replica, struct sender *sender) {
  struct cancelled_keys *table = replica->requests->cancelled_keys;
  struct key *key = sender->oldest, **place = bucket_of (table, key->name);
  raft_assert (key->sender == sender->id);
  while (*place != key) {
    place = &(*place)->next;
  }
  *place = key->next;
  sender->oldest = key->newer;
  sender->count--;
  table->count--;
  raft_release (replica->memory, key, sizeof *key);
}

/* The last sender moves into its place. */
static void forget_sender (struct replica *replica, struct sender *sender) {
  struct cancelled_keys *table = replica->requests->cancelled_keys;
  while (sender->count > 0) {
    forget_oldest (replica, sender);
  }
  *sender = table->senders[--table->sender_count];
}

void replica_cancelled_keys_free (struct replica *replica) {
  struct cancelled_keys *table = replica->requests->cancelled_keys;
  while (table != NULL && table->sender_count > 0) {
    forget_sender (replica, &table->senders[0]);
  }
  raft_release (replica->memory, table, sizeof *table);
  replica->requests->cancelled_keys = NULL;
}

/* ---- remembering -------------------------------------------------------- */

/* Finds or adds a sender. It replaces the one that has been silent for the
** longest time, if that has expired or there is no room. */
static struct sender *sender_of (struct replica *replica, uint64_t id) {
  struct cancelled_keys *table = replica->requests->cancelled_keys;
  struct sender *silent = NULL;
  for (size_t i = 0; i < table->sender_count; i++) {
    struct sender *sender = &table->senders[i];
    if (sender->id == id) {
      return sender;
    }
    if (silent == NULL || sender->until < silent->until) {
      silent = sender;
    }
  }
  if (silent != NULL && (replica->now >= silent->until
                         || table->sender_count == SENDERS_MAX)) {
    forget_sender (replica, silent);
  }
  table->senders[table->sender_count] = (struct sender){ .id = id };
  return &table->senders[table->sender_count++];
}

/* Returns the sender with the most keys, and 'own' if none has more. */
static struct sender *largest_of (struct cancelled_keys *table,
                                  struct sender *own) {
  struct sender *largest = own;
  for (size_t i = 0; i < table->sender_count; i++) {
    if (table->senders[i].count > largest->count) {
      largest = &table->senders[i];
    }
  }
  return largest;
}

/* Finds or adds a key. Returns NULL if memory runs out. */
static struct key *key_of (struct replica *replica, struct sender *sender,
                           uint64_t name) {
  struct cancelled_keys *table = replica->requests->cancelled_keys;
  struct key **bucket = bucket_of (table, name), *key;
  for (key = *bucket; key != NULL; key = key->next) {
    if (key->name == name && key->sender == sender->id) {
      return key;
    }
  }
  key = raft_allocate (replica->memory, sizeof *key);
  if (key == NULL) {
    return NULL;
  }
  if (table->count == KEYS_MAX) {
    forget_oldest (replica, largest_of (table, sender));
  }
  *key = (struct key){ .next = *bucket, .name = name, .sender = sender->id };
  *bucket = key;
  RAFT_QUEUE_PUSH (sender->oldest, sender->newest, key, newer);
  sender->count++;
  table->count++;
  raft_assert (table->count <= KEYS_MAX);
  return key;
}

static void maybe_expire (struct replica *replica) {
  const struct cancelled_keys *table = replica->requests->cancelled_keys;
  if (table != NULL && replica->now >= table->until) {
    replica_cancelled_keys_free (replica);
  }
}

int replica_cancelled_keys_add (struct replica *replica,
                                struct wire_view client, struct wire_mark mark,
                                const struct wire_view *keys, size_t count) {
  struct cancelled_keys **table = &replica->requests->cancelled_keys;
  struct sender *sender;
  maybe_expire (replica);
  if (*table == NULL) {
    *table = raft_allocate_zeroed (replica->memory, sizeof **table);
    if (*table == NULL) {
      return RAFT_ENOMEM;
    }
  }
  sender = sender_of (replica, id_of_sender (client, mark));
  sender->until = (*table)->until = replica->now + KEPT_US;
  for (size_t i = 0; i < count; i++) {
    uint64_t name = replica_name_of_key (client, keys[i]);
    struct key *key = key_of (replica, sender, name);
    if (key == NULL) {
      return RAFT_ENOMEM;
    }
    if (mark.number > key->number) { /* cancellations can be late too */
      key->number = mark.number;
    }
    key->has_refused = false;
    replica_fair_queue_cancel_key (replica, name);
  }
  return RAFT_OK;
}

bool replica_cancelled_keys_refuse (struct replica *replica,
                                    const struct wire_entry *entry,
                                    struct wire_mark mark) {
  bool is_late = false;
  uint64_t name;
  maybe_expire (replica);
  if (replica->requests->cancelled_keys == NULL || entry->key.size == 0) {
    return false;
  }
  name = replica_name_of_key (entry->client, entry->key);
  for (struct key *key = *bucket_of (replica->requests->cancelled_keys, name);
       key != NULL; key = key->next) {
    if (key->name != name) {
      continue;
    }
    if (mark.number > 0 && key->number > 0) {
      is_late |= mark.number < key->number
                 && key->sender == id_of_sender (entry->client, mark);
    } else {
      is_late |= !key->has_refused;
      key->has_refused = true;
    }
  }
  return is_late
         && session_keys_find (replica_sessions (replica), entry) == NULL;
}
