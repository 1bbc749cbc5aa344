/* SPDX-License-Identifier: MIT
**
** program.c - the inputs, the file and the answers of a user's program.
**
** The file is a sequence of records. The checksum of each record depends on
** all records before it, so that a power loss keeps a prefix of them, whichever
** sectors survive. */

#include "sim/member/program.h"

#include <stdlib.h>
#include <string.h>

#include "base/checksum.h"
#include "base/list.h"
#include "sim/member/member.h"
#include "wire/value.h"

#define FILE_NAME "records"

struct head {
  uint64_t size; /* of the value that follows */
  uint64_t checksum;
};

struct sim_write {
  struct fs_request request;
  struct raft_slice slice;
  struct sim_write *next;
  uint8_t bytes[];
};

/* ---- inputs ------------------------------------------------------------ */

static void add_input (struct sim_member *member, enum sim_input_kind kind,
                       uint64_t tag, const uint8_t *bytes, size_t size) {
  struct simulation *sim = member->sim;
  struct sim_event *input = sim_event_new (&sim->queue, SIM_EVENT_MESSAGE);
  struct sim_event **last = &sim->inputs;
  if (size > 0) {
    sim_event_fill (input, bytes, size);
  }
  input->target = (uint32_t)member->id;
  input->reason = (uint8_t)kind;
  input->tag = tag;
  input->next = NULL;
  while (*last != NULL) {
    last = &(*last)->next;
  }
  *last = input;
}

struct sim_event *sim_program_take (struct simulation *sim) {
  struct sim_event *input = sim->inputs;
  if (input != NULL) {
    sim->inputs = input->next;
  }
  return input;
}

void sim_program_on_time (struct sim_member *member) {
  if (member->program.deadline <= member->clock.now (&member->clock)) {
    member->program.deadline = RAFT_TIME_MAX;
    add_input (member, SIM_INPUT_TIME, 0, NULL, 0);
  }
}

void sim_program_wake (struct sim_member *member, raft_time deadline) {
  member->program.deadline = deadline;
  sim_member_settle (member);
}

void sim_program_hold_timers (struct sim_member *member, bool is_held) {
  bool is_released = member->are_timers_held && !is_held;
  member->are_timers_held = is_held;
  if (is_released && member->program.is_running) {
    sim_program_wake (member, member->clock.now (&member->clock));
  }
}

void sim_program_on_message (struct sim_member *member,
                             const struct sim_event *event) {
  add_input (member, SIM_INPUT_MESSAGE, event->source, event->bytes,
             event->size);
}

/* ---- starting and ending ----------------------------------------------- */

static void ignore (struct fs_request *request) {
  (void)request;
}

/* Performs a request at once, without faults, and returns it with its
** results. */
static struct fs_request perform (struct sim_member *member,
                                  enum fs_operation operation, int64_t file) {
  struct fs_request request = { .operation = operation, .name = FILE_NAME,
                                .file = file, .done = ignore };
  member->storage.is_draining = true;
  member->storage.port.submit (&member->storage.port, &request);
  sim_storage_drain (&member->storage);
  member->storage.is_draining = false;
  return request;
}

int sim_program_make_file (struct sim_member *member) {
  int status = perform (member, FS_CREATE, 0).status;
  if (status == RAFT_OK) {
    status = perform (member, FS_SYNC_DIRECTORY, 0).status;
  }
  sim_storage_kill (&member->storage);
  return status;
}

/* Appends the values of the valid records in 'file' to 'values', and returns
** their number. */
static uint32_t read_records (struct sim_program *own,
                              const struct raft_buffer *file,
                              struct raft_buffer *values) {
  uint32_t count = 0;
  struct head head;
  while (own->size + sizeof head < file->size) {
    const uint8_t *value = file->data + own->size + sizeof head;
    int status;
    memcpy (&head, file->data + own->size, sizeof head);
    if (head.size == 0 || head.size > file->size - own->size - sizeof head
        || head.checksum != raft_checksum (value, head.size, own->chain)) {
      break;
    }
    status = raft_buffer_append (values, value, head.size);
    raft_assert (status == RAFT_OK);
    own->chain = head.checksum;
    own->size += sizeof head + head.size;
    count++;
  }
  return count;
}

void sim_program_start (struct sim_member *member) {
  struct sim_program *own = &member->program;
  struct fs_request opened = perform (member, FS_OPEN, 0);
  struct raft_buffer file, values, array;
  int status;
  raft_assert (opened.status == RAFT_OK);
  *own = (struct sim_program){ .is_running = true, .file = opened.file,
                               .deadline = RAFT_TIME_MAX };
  raft_buffer_init (&file, &raft_memory_plain);
  raft_buffer_init (&values, &raft_memory_plain);
  raft_buffer_init (&array, &raft_memory_plain);
  /* What a killed process left unsynced becomes durable before it is read. */
  (void)perform (member, FS_SYNC, own->file);
  status = sim_disk_contents (member->storage.disk, FILE_NAME, false, &file);
  if (status == RAFT_OK) {
    status = wire_value_array (&array, read_records (own, &file, &values));
  }
  if (status == RAFT_OK && values.size > 0) {
    status = raft_buffer_append (&array, values.data, values.size);
  }
  raft_assert (status == RAFT_OK);
  if (own->size < file.size) {
    (void)sim_disk_truncate (member->storage.disk, FILE_NAME, own->size);
  }
  member->state = SIM_MEMBER_UP;
  add_input (member, SIM_INPUT_START, 0, array.data, array.size);
  raft_buffer_free (&file);
  raft_buffer_free (&values);
  raft_buffer_free (&array);
}

static void drop_first_write (struct sim_program *own) {
  struct sim_write *write = own->first_write;
  own->first_write = write->next;
  free (write);
}

void sim_program_end (struct sim_member *member) {
  struct sim_program *own = &member->program;
  while (own->first_write != NULL) {
    drop_first_write (own);
  }
  if (own->is_running) {
    own->is_running = false;
    own->deadline = RAFT_TIME_MAX;
    add_input (member, SIM_INPUT_END, 0, NULL, 0);
  }
}

/* ---- writing ----------------------------------------------------------- */

static void on_written (struct fs_request *request) {
  struct sim_member *member = request->owner;
  if (request->status != RAFT_OK) {
    member->state = SIM_MEMBER_STOPPED; /* sim_member_settle ends the process */
    member->stop_status = request->status;
  } else if (request->operation == FS_SYNC) {
    add_input (member, SIM_INPUT_SYNCED, 0, NULL, 0);
  }
  drop_first_write (&member->program);
}

/* Adds a request with room for 'size' bytes to the pending ones. */
static struct sim_write *write_new (struct sim_member *member,
                                    enum fs_operation operation, size_t size) {
  struct sim_program *own = &member->program;
  struct sim_write *write = calloc (1, sizeof *write + size);
  raft_assert (write != NULL);
  write->slice = raft_slice_borrowed (write->bytes, size);
  write->request = (struct fs_request){
    .operation = operation, .file = own->file, .offset = own->size,
    .slices = &write->slice, .slice_count = 1, .done = on_written,
    .owner = member };
  RAFT_QUEUE_PUSH (own->first_write, own->last_write, write, next);
  own->size += size;
  return write;
}

void sim_program_store (struct sim_member *member, struct wire_view record) {
  struct sim_program *own = &member->program;
  struct head head
    = { record.size, raft_checksum (record.data, record.size, own->chain) };
  struct sim_write *write
    = write_new (member, FS_WRITE, sizeof head + record.size);
  own->chain = head.checksum;
  memcpy (write->bytes, &head, sizeof head);
  memcpy (write->bytes + sizeof head, record.data, record.size);
  member->storage.port.submit (&member->storage.port, &write->request);
}

void sim_program_sync (struct sim_member *member) {
  struct sim_write *write = write_new (member, FS_SYNC, 0);
  member->storage.port.submit (&member->storage.port, &write->request);
}

/* ---- clients ----------------------------------------------------------- */

static bool is_method (const struct wire_rpc *rpc, const char *name) {
  return rpc->method.size == strlen (name)
         && memcmp (rpc->method.data, name, rpc->method.size) == 0;
}

bool sim_program_decode (const struct sim_event *event,
                         struct sim_program_request *request) {
  struct wire_rpc rpc;
  struct wire_propose propose;
  struct wire_query query;
  struct raft_detail why;
  if (wire_rpc_decode (event->bytes, event->size, &rpc) != RAFT_OK) {
    return false;
  } else if (is_method (&rpc, "propose")
             && wire_propose_decode (rpc.params, &propose, &why) == RAFT_OK) {
    *request = (struct sim_program_request){
      rpc.id, false, propose.command, propose.session, propose.sequence };
    return true;
  } else if (is_method (&rpc, "query")
             && wire_query_decode (rpc.params, &query, &why) == RAFT_OK) {
    *request
      = (struct sim_program_request){ rpc.id, true, query.payload, 0, 0 };
    return true;
  }
  return false;
}

/* A session is only a number that no other client has, so the simulator hands
** it out itself. */
static void open_session (struct sim_member *member, uint64_t connection,
                          uint32_t id) {
  struct raft_buffer number;
  int status;
  raft_buffer_init (&number, &raft_memory_plain);
  status = wire_number_encode (&number, ++member->sim->program_sessions);
  raft_assert (status == RAFT_OK);
  sim_program_reply (member, connection, id,
                     (struct wire_view){ number.data, number.size });
  raft_buffer_free (&number);
}

void sim_program_on_request (struct sim_member *member,
                             const struct sim_event *event) {
  struct sim_program_request request;
  struct wire_rpc rpc;
  if (sim_program_decode (event, &request)) {
    add_input (member, SIM_INPUT_REQUEST, event->tag, event->bytes,
               event->size);
  } else if (wire_rpc_decode (event->bytes, event->size, &rpc) == RAFT_OK
             && is_method (&rpc, "open_session")) {
    open_session (member, event->tag, rpc.id);
  }
}

/* Sends and frees an answer, whose encoder has returned 'status'. */
static void answer (struct sim_member *member, uint64_t connection,
                    struct raft_buffer *bytes, int status) {
  raft_assert (status == RAFT_OK);
  sim_connection_reply (member->sim->net, connection, bytes->data,
                        bytes->size);
  raft_buffer_free (bytes);
}

void sim_program_reply (struct sim_member *member, uint64_t connection,
                        uint32_t id, struct wire_view result) {
  struct raft_buffer bytes;
  raft_buffer_init (&bytes, &raft_memory_plain);
  answer (member, connection, &bytes, wire_rpc_result (&bytes, id, result));
}

void sim_program_fail (struct sim_member *member, uint64_t connection,
                       uint32_t id, int error, const char *text,
                       raft_id leader) {
  const struct sim_member *next = simulation_member (member->sim, leader);
  struct raft_buffer bytes, detail;
  int status;
  raft_buffer_init (&bytes, &raft_memory_plain);
  raft_buffer_init (&detail, &raft_memory_plain);
  status = wire_leader_detail (&detail, leader,
                               next != NULL ? next->address : NULL);
  if (status == RAFT_OK) {
    status = wire_rpc_error (&bytes, id, error, text,
                             (struct wire_view){ detail.data, detail.size });
  }
  raft_buffer_free (&detail);
  answer (member, connection, &bytes, status);
}
