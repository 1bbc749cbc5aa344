/* SPDX-License-Identifier: MIT
**
** sample.c - takes a sample of a machine's state, and compares two samples. */

#include "sim/check/sample.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/panic.h"
#include "sim/trace/difference.h"
#include "sim/trace/value_text.h"
#include "wire/value.h"

static struct wire_view view_of (const struct raft_buffer *buffer) {
  return (struct wire_view){ buffer->data, buffer->size };
}

void sim_queries_add (struct sample_queries *queries,
                      const struct machine_entry *query) {
  struct raft_buffer *known = queries->list;
  if (queries->count == SAMPLE_QUERIES) {
    return;
  }
  for (; known < queries->list + queries->count; known++) {
    if (known->size == query->payload_size
        && memcmp (known->data, query->payload, known->size) == 0) {
      return;
    }
  }
  raft_buffer_init (known, &raft_memory_plain);
  queries->count
    += raft_buffer_append (known, query->payload, query->payload_size)
       == RAFT_OK;
}

void sim_queries_free (struct sample_queries *queries) {
  while (queries->count > 0) {
    raft_buffer_free (&queries->list[--queries->count]);
  }
}

/* ---- recording a sample of a state ------------------------------------- */

/* Asks the machine for a view of its state: what digest() or snapshot()
** returns, or the fields of its Lua object. Returns whether that succeeded. The
** answer is in *request; the caller must free request->bytes. If the answer
** names a file and line of the machine's source, they are written to
** 'place'. */
static bool look (struct machine *machine, enum machine_view view,
                  struct machine_request *request, char place[80]) {
  memset (request, 0, sizeof *request);
  request->operation = MACHINE_DIGEST;
  request->state.view = view;
  raft_buffer_init (&request->bytes, &raft_memory_plain);
  machine->perform (machine, request);
  if (request->status == RAFT_OK && request->message[0] != '\0') {
    (void)snprintf (place, 80, "%.76s: ", request->message);
  }
  return request->status == RAFT_OK;
}

static bool ask (struct machine *machine, const struct raft_buffer *query,
                 struct raft_buffer *answers) {
  struct machine_entry entry = { .payload = query->data,
                                 .payload_size = query->size };
  struct machine_result result = { 0 };
  struct machine_request request = { .operation = MACHINE_QUERY,
                                     .entries = &entry, .entry_count = 1,
                                     .results = &result };
  bool is_answered;
  raft_buffer_init (&request.bytes, &raft_memory_plain);
  machine->perform (machine, &request);
  is_answered = request.status == RAFT_OK
                && raft_buffer_append (answers,
                                       request.bytes.data + result.offset,
                                       result.size) == RAFT_OK;
  raft_buffer_free (&request.bytes);
  return is_answered;
}

/* The sample includes answers to queries only if the machine runs in the
** sandbox. Without a sandbox, members may legitimately answer differently. */
struct state_sample *sim_sample_new (struct machine *machine,
                                     const struct sample_queries *queries) {
  struct state_sample *sample = calloc (1, sizeof *sample);
  struct machine_request request;
  raft_assert (sample != NULL);
  raft_buffer_init (&sample->fields, &raft_memory_plain);
  raft_buffer_init (&sample->answers, &raft_memory_plain);
  sample->has_hash
    = look (machine, MACHINE_VIEW_STATE, &request, sample->apply_place);
  sample->hash = request.hash;
  sample->state = request.bytes;
  if (queries == NULL
      || (sample->state.size == 0 && !request.state.is_sandboxed)) {
    return sample;
  }
  (void)look (machine, MACHINE_VIEW_FIELDS, &request, sample->snapshot_place);
  sample->fields = request.bytes;
  while (request.state.is_sandboxed && sample->answer_count < queries->count
         && ask (machine, &queries->list[sample->answer_count],
                 &sample->answers)) {
    sample->answer_count++;
  }
  return sample;
}

void sim_sample_free (struct state_sample *sample) {
  raft_buffer_free (&sample->state);
  raft_buffer_free (&sample->fields);
  raft_buffer_free (&sample->answers);
  free (sample);
}

/* ---- comparing a state with a sample ----------------------------------- */

static bool answers_differ (const struct state_sample *own,
                            const struct state_sample *other,
                            const struct sample_queries *queries,
                            struct raft_detail *text) {
  struct wire_cursor a = { own->answers.data, own->answers.size, 0 };
  struct wire_cursor b = { other->answers.data, other->answers.size, 0 };
  for (size_t i = 0; i < own->answer_count && i < other->answer_count; i++) {
    const struct raft_buffer *query = &queries->list[i];
    char shown[SIM_VALUE_TEXT_BYTES];
    struct wire_view here, there;
    struct raft_detail place;
    if (wire_cursor_value (&a, &here) == RAFT_OK
        && wire_cursor_value (&b, &there) == RAFT_OK
        && sim_value_difference (here, there, "answer", &place)) {
      (void)sim_value_difference (view_of (&own->fields),
                                  view_of (&other->fields), "self", &place);
      raft_fail (text, 0, "the query %s has another answer; %s",
                 sim_value_text (shown, query->data, query->size),
                 place.text);
      return true;
    }
  }
  return false;
}

bool sim_sample_differs (const struct state_sample *own,
                         const struct state_sample *other,
                         const struct sample_queries *queries,
                         struct raft_detail *text) {
  if (!own->has_hash || !other->has_hash || own->hash == other->hash) {
    return answers_differ (own, other, queries, text);
  }
  if (other->state.size == 0
      || !sim_value_difference (view_of (&own->state), view_of (&other->state),
                                "state", text)) {
    raft_fail (text, 0, "the hashes differ");
  }
  return true;
}
