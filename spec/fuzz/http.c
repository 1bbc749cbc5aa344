/* SPDX-License-Identifier: MIT
**
** http.c - libFuzzer target: bodies, headers and parameters of HTTP requests.
**
** If the JSON parser accepts the input, the parser must produce a valid
** MessagePack value. The target also encodes each input as a JSON string, with
** http_json_write_text, and the parser must accept that string. */

#include <stdlib.h>

#include "base/panic.h"
#include "uv/http/server/field.h"
#include "uv/http/server/json.h"
#include "wire/value.h"

int LLVMFuzzerTestOneInput (const uint8_t *data, size_t size);

static void read_fields (const char *text) {
  uint64_t number;
  raft_assert (http_host_size (text) <= strlen (text));
  raft_assert (http_key_of (text).size <= strlen (text));
  raft_assert (!http_read_duration (text, &number) || number > 0);
  raft_assert (!http_read_number (text, &number) || number <= RAFT_INDEX_MAX);
  (void)http_is_type (text, "application/json");
  (void)http_list_has (text, "a", 1);
}

static void read_call (struct wire_view line, bool is_query) {
  struct raft_buffer out;
  struct http_json_call call;
  struct raft_detail why;
  raft_buffer_init (&out, &raft_memory_plain);
  if (http_json_read_call (line, is_query, &out, &call, &why) == RAFT_OK) {
    raft_assert (call.key.size <= (is_query ? 0 : HTTP_KEY_MOST));
    raft_assert (wire_value_check_valid (call.value.data, call.value.size, &why)
                 == RAFT_OK);
  }
  raft_buffer_free (&out);
}

static void read_batch (struct wire_view body) {
  struct wire_view lines[4];
  unsigned count = http_split_lines (body, lines, 4);
  size_t size = 0;
  for (unsigned i = 0; i < count; i++) {
    raft_assert (lines[i].data == body.data + size);
    size += lines[i].size;
    read_call (lines[i], false);
    read_call (lines[i], true);
  }
  raft_assert (size == body.size || (count == 4 && size < body.size));
}

int LLVMFuzzerTestOneInput (const uint8_t *data, size_t size) {
  struct wire_view input = { data, size };
  struct raft_buffer value, text;
  struct raft_detail why;
  char *field = strndup ((const char *)data, size);
  read_fields (field);
  free (field);
  read_batch (input);
  raft_buffer_init (&value, &raft_memory_plain);
  raft_buffer_init (&text, &raft_memory_plain);
  if (http_json_read (input, &value, &why) == RAFT_OK) {
    struct wire_view read = { value.data, value.size };
    raft_assert (wire_value_check_valid (read.data, read.size, &why) == 0);
    raft_assert (http_json_write (&text, read));
  }
  (void)http_json_write (&text, input);
  text.size = 0;
  raft_assert (http_json_write_text (&text, input));
  input = (struct wire_view){ text.data, text.size };
  raft_assert (http_json_read (input, &value, &why) == RAFT_OK);
  raft_buffer_free (&value);
  raft_buffer_free (&text);
  return 0;
}
